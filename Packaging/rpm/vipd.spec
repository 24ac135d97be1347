# The package for RHEL-like hosts. Packaging/scripts/rpm builds it from the files of Packaging/scripts/stage.
Name: vipd
Version: %{version}
Release: 1
Summary: Virtual IP failover with VRRPv3
License: LicenseRef-Not-Chosen
%{?homepage:URL: %{homepage}}
Requires: systemd, util-linux
Requires(pre): shadow-utils
Recommends: nftables
Recommends: ca-certificates
# The programs are already stripped.
%define debug_package %{nil}
%define __os_install_post %{nil}
%define _build_id_links none
# The compression of Fedora and RHEL, at a level that takes only a second.
%define _binary_payload w3.zstdio

%description
vipd moves a virtual IP address to another Linux host when its host, or the
service behind it, fails. It uses VRRPv3. vipctl shows which node holds each
address, and why.

%install
cp -a %{stage}/. %{buildroot}/

%pre
for group in vipd-admin docker; do getent group $group >/dev/null || groupadd --system $group; done
for user in vipd vipd-checks vipd-docker vipd-requests; do
  getent group $user >/dev/null || groupadd --system $user
  getent passwd $user >/dev/null ||
    useradd --system --gid $user --no-create-home --home-dir /nonexistent --shell /sbin/nologin $user
done
exit 0

%post
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
if [ "$1" -gt 1 ] && systemctl is-active --quiet vipd.service; then
  # A restart normally moves no address. The old version keeps running if the new one rejects the cluster file, or if
  # vipd or a helper cannot use the file or a key, or if there is an edit that nobody has reloaded.
  # On standard input, the file is checked without this host's keys and permissions.
  if [ -f /etc/vipd/vipd.yaml ] && ! vipctl check - </etc/vipd/vipd.yaml >/dev/null 2>&1; then
    # The errors quote the file, which may contain secrets, so they stay out of the package manager's log.
    echo "vipd: the old version is still running, because the new one rejects /etc/vipd/vipd.yaml (vipctl check shows why)" >&2
    echo "vipd: correct the file now, because a restarted helper or a reboot would fail (then vipctl check && systemctl restart vipd)" >&2
  elif vipctl reload --dry-run >/dev/null && report=$(vipctl check); then
    systemctl restart vipd.service || :
  else
    printf '%%s\n' "${report:-}" | sed -n '/^[^ ]*: error: /,/^$/p' >&2
    echo "vipd: the old version is still running (restore any missing or unreadable file, follow vipctl doctor, then systemctl restart vipd)" >&2
  fi
fi
/usr/lib/systemd/systemd-sysctl --prefix=/net/ipv4/ip_nonlocal_bind --prefix=/net/ipv6/ip_nonlocal_bind || :
exit 0

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl --quiet disable --now vipd.service || :
  systemctl stop 'vipd-*.socket' 'system-vipd*.slice' || :
fi
exit 0

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :
exit 0

%files
%dir /etc/vipd
/usr/sbin/vipd
/usr/bin/vipctl
/usr/lib/systemd/system/vipd*
/usr/lib/sysusers.d/vipd.conf
/usr/lib/sysctl.d/60-vipd.conf
/usr/share/vipd
%doc /usr/share/doc/vipd
/usr/share/man/man*/vip*
/usr/share/bash-completion/completions/vip*
/usr/share/zsh/site-functions/_vip*
/usr/share/fish/vendor_completions.d/vip*
