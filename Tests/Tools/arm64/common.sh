# shellcheck shell=bash
# What the scripts in this folder share. They source it from the top of the checkout.

cache=$PWD/.build/arm64
# A Debian system for amd64, with the compiler. Its folder /arm64 has the files of the arm64 packages that are only
# unpacked, because they cannot be installed.
system=$cache/system
# The file systems and the logs of the two nodes.
# shellcheck disable=SC2034
nodes=$cache/nodes

fail() {
  echo "$0: $*" >&2
  exit 1
}

# in_system COMMAND…: runs a command in that system. The checkout is always at /vipd there, so the cache stays valid
# when it moves. Only the command sees the mounts, and they end with it.
in_system() {
  mkdir -p "$system/vipd"
  # shellcheck disable=SC2016
  unshare --mount --propagation private bash -ec '
    mount --bind . "$0/vipd"
    mount --rbind /dev "$0/dev"
    mount --types proc proc "$0/proc"
    exec chroot "$0" /usr/bin/env --chdir /vipd --unset TMPDIR PATH=/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8 "$@"
  ' "$system" "$@"
}
