import ProblemTypes
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// A change to a working installation, and what `vipctl check` must say about it.
private struct SetUp {
  enum Verdict {
    /// vipd starts, and even `--strict` passes.
    case good
    /// vipd does not start. `check` and the doctor have one error with this text.
    case error(String)
    /// The same, and the commands in the error's hint repair it.
    case repairable(String)
    /// vipd does not get the address, and only `--strict` fails.
    case warning(String)
  }

  /// Commands for a shell in /etc/vipd. `unit` writes its arguments to a drop-in.
  let change: String
  let verdict: Verdict

  init(_ change: String, _ verdict: Verdict) {
    self.change = change
    self.verdict = verdict
  }
}

extension BootedHostsTests {
  private static let workingInstallation = """
    unit() { printf '%s\\n' '[Service]' "$@" >/etc/systemd/system/vipd.service.d/own.conf; }
    sign() { sed -i "s|^signing:.*|signing: {keys: {1: {$1}}}|" vipd.yaml; }
    mkdir -p /etc/systemd/system/vipd.service.d
    unit
    rm -rf /etc/vipd
    mkdir -m 755 /etc/vipd
    cd /etc/vipd
    cat >vipd.yaml <<END
    cluster: start
    nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
    virtual_routers: [{name: main, vrid: 39, addresses: [10.0.10.39/24], interface: eth0}]
    signing: {keys: {1: {file: /etc/vipd/signing-key}}}
    END
    echo \(TestbedKey.text) >key
    echo hex:\(TestbedKey.text) >signing-key
    chmod 644 vipd.yaml
    chmod 600 key signing-key
    chown vipd key signing-key
    """

  private static let credential = "unit LoadCredential=vipd-key:/etc/vipd/key"
  private static let specifier = "unit LoadCredential=%p-sig:/etc/vipd/signing-key"
  private static let bothNodes =
    "sed -i 's|10.0.10.32|10.0.10.33|' vipd.yaml; ip address replace 10.0.10.33/24 dev eth0"

  private static let setUps: [SetUp] = [
    .init("true", .good),
    .init("chmod 600 vipd.yaml", .good),
    .init("chmod 700 .; rm key; sed -i /^signing/d vipd.yaml", .repairable("the user vipd cannot read it")),
    .init("chgrp vipd . vipd.yaml; chmod 750 .; chmod 640 vipd.yaml", .good),
    .init("chown root key", .repairable("/etc/vipd/key: the user vipd cannot read it")),
    .init("truncate --size 40 key", .error("/etc/vipd/key: line 1 is not a key")),
    .init("ln -sf gone key", .error("/etc/vipd/key: cannot read the key: no such file")),
    .init("mv key real; ln -s real key", .good),
    .init("rm key", .good),
    .init("rm signing-key", .error("/etc/vipd/signing-key: cannot read the key: no such file")),
    .init("chown root signing-key", .repairable("/etc/vipd/signing-key: the user vipd cannot read it")),
    .init("truncate --size 20 signing-key", .error("/etc/vipd/signing-key: a key must have 32 to 64 bytes")),
    .init("mv signing-key /home; sign 'file: /home/signing-key'", .error("vipd's unit cannot see /home")),
    .init("sign 'credential: s'", .error("s: vipd's unit lacks this credential")),

    .init("chown root key; \(credential)", .good),
    .init("mv key /root; echo old >key; unit LoadCredential=vipd-key:/root/key", .good),
    .init("chown root key; unit SetCredential=vipd-key:\(TestbedKey.text) LoadCredential=vipd-key:/gone", .good),
    .init("sign 'credential: s'; unit LoadCredential=s:/gone", .error("/gone: cannot read the key: no such file")),
    .init("chown root signing-key; sign 'credential: s'; unit LoadCredential=s:/etc/vipd/signing-key", .good),
    .init("sign 'credential: vipd-sig'; \(specifier)", .good),
    .init("sign 'credential: s'; \(specifier) LoadCredential=t:/etc/%p/key", .error("s: vipd's unit lacks this")),
    .init("chown root key; \(specifier)", .repairable("key: the user vipd cannot read it")),
    .init("chown root key; unit LoadCredential=%p-key:/etc/vipd/key", .good),
    .init("truncate --size 40 key; unit LoadCredential=%p-key:/etc/vipd/key", .error("key: line 1 is not a key")),
    .init("truncate --size 40 key; \(credential)", .error("/etc/vipd/key: line 1 is not a key")),
    .init("chown root key; \(credential) LoadCredential=", .repairable("key: the user vipd cannot read it")),
    .init(
      "chown root key; unit '#LoadCredential=vipd-key:/etc/vipd/key' LoadCredential=other:/etc/vipd/key",
      .repairable("key: the user vipd cannot read it")),

    .init("chown root *; chmod 600 *; unit User=root 'CapabilityBoundingSet=~' SystemCallFilter=", .good),
    .init("chown root key; unit ExecStart= ExecStart=+/usr/sbin/vipd", .good),
    .init("mkdir -p /srv/keys; mv signing-key /srv/keys; cp -a * /srv/keys; unit BindPaths=/srv/keys:/etc/vipd", .good),
    .init(
      "chown root key; unit ExecStartPre=/bin/true SupplementaryGroups=adm BindPaths=/srv",
      .repairable("key: the user vipd cannot read it")),
    .init(
      "sed /^signing/d vipd.yaml >b.yaml; rm signing-key; unit ExecStart= 'ExecStart=/usr/sbin/vipd -c /etc/vipd/b.yaml'",
      .good),
    .init("chown root:adm key; chmod 640 key; unit SupplementaryGroups=adm", .good),
    .init("mv signing-key /root; unit 'ExecStartPre=+/bin/mv /root/signing-key /etc/vipd'", .good),

    .init("sed -i s/eth0/eth9/ vipd.yaml", .warning("eth9: this host does not have this interface")),
    .init("sed -i s/10.0.10.31/10.0.10.41/ vipd.yaml", .warning("this host is not one of the cluster's nodes")),
    .init(bothNodes, .warning("this host could be any of 2 nodes")),
    .init("\(bothNodes); unit ExecStart= 'ExecStart=/usr/sbin/vipd --node n1'", .good),
  ]

  @Test("`check` rejects a file or a key that keeps vipd from starting, and `--strict` also a host that does not fit")
  func starts() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"])
      try host.must("sh", "-c", "apt-get install --yes /packages/*.deb")
      for setUp in Self.setUps {
        try host.must("sh", "-ec", "\(Self.workingInstallation)\n\(setUp.change)\nsystemctl daemon-reload")
        try expectVerdict(of: setUp, on: host)
        try host.must("systemctl", "stop", "vipd")
      }
    }
  }

  @Test("Neither a drop-in that the caller cannot read nor systemd's colors change the verdict")
  func callersView() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      // Debian 12's systemctl colors only the names of the files.
      let host = try await BootedHost.boot(.debian13, on: testbed["n1"])
      try host.must("sh", "-c", "apt-get install --yes /packages/*.deb")
      func check(after change: String, prefix: String = "") throws -> String {
        try host.must("sh", "-ec", "\(Self.workingInstallation)\n\(change)\nsystemctl daemon-reload")
        return try host.run("sh", "-c", "\(prefix) vipctl check").output
      }
      let asVipd = "setpriv --reuid vipd --regid vipd --clear-groups"
      let hide = "chmod 600 /etc/systemd/system/vipd.service.d/own.conf"
      #expect(try check(after: "chown root key", prefix: "SYSTEMD_COLORS=1").contains("the user vipd cannot read it"))
      #expect(try check(after: "sign 'credential: s'", prefix: asVipd).contains("lacks this credential"))
      #expect(try check(after: "sign 'credential: s'; \(hide)").contains("lacks this credential"))
      #expect(try check(after: "truncate --size 40 key; \(hide)", prefix: asVipd).contains("line 1 is not a key"))

      let unit = "unit LoadCredential=s:/etc/vipd/signing-key 'ExecStartPre=/usr/bin/vipctl check'"
      #expect(try check(after: "sign 'credential: s'; \(unit); \(hide)", prefix: asVipd).hasSuffix(": good\n"))
      try host.must("systemctl", "start", "vipd")
    }
  }

  private func expectVerdict(of setUp: SetUp, on host: BootedHost) throws {
    let check = try host.run("vipctl", "check")
    let strict = try host.run("sh", "-c", "cd /etc/vipd && vipctl check --strict vipd.yaml")
    let doctor = try host.findings().filter { $0.consequence == "vipd would not start" }
    let context: Comment = "\(setUp.change)\n\(check.output)\n\(doctor)"
    #expect(
      try host.run("sh", "-c", "cp /etc/vipd/vipd.yaml /tmp && vipctl check --strict /tmp/vipd.yaml").status.isSuccess)
    let hasStarted = try host.run("systemctl", "start", "vipd").status.isSuccess

    switch setUp.verdict {
    case .good:
      #expect(hasStarted && strict.status.isSuccess && check.output.hasSuffix(": good\n"), context)
      let user = try host.run("setpriv", "--reuid", "nobody", "--regid", "vipd", "--clear-groups", "vipctl", "check")
      #expect(user.status.isSuccess || user.output.contains("vipd.yaml: cannot open"), "\(context)\n\(user.output)")
      #expect(doctor.isEmpty, context)
    case .warning(let text):
      #expect(check.status.isSuccess && strict.status == .exited(1) && check.output.contains(text), context)
      #expect(try !hasStarted || host.state() == .initialize, context)
    case .error(let text), .repairable(let text):
      // 243 is systemd's status for a credential that it cannot load.
      #expect(try !hasStarted && ["78", "243"].contains(host.unit("ExecMainStatus")), context)
      #expect(check.status == .exited(1) && strict.status == .exited(1), context)
      #expect(check.output.contains(text) && check.output.hasSuffix("rejected, 1 error\n"), context)
      #expect(doctor.map { "\($0.subject ?? ""): \($0.text)".contains(text) } == [true], context)
      #expect(try host.run("vipctl", "check", "--json").output.contains(#""ok" : false"#), context)
    }
    guard case .repairable = setUp.verdict else { return }
    for command in check.output.matches(of: /`(.+?)`/) { try host.must("sh", "-c", String(command.1)) }
    try host.must("sh", "-c", "vipctl check --strict && systemctl start vipd")
  }

  @Test("An upgrade restarts vipd despite a warning or a credential, but does not activate a staged signing key")
  func upgradeVerdicts() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"])
      try host.must("sh", "-c", "apt-get install --yes /packages/*.deb")
      let change = "chown root key; \(Self.credential); sed -i s/eth0/eth9/ vipd.yaml"
      try host.must(
        "sh", "-ec", "\(Self.workingInstallation)\n\(change)\nsystemctl daemon-reload; systemctl start vipd")
      #expect(try host.upgrade(after: "true").hasRestarted)

      let damaged = try host.upgrade(after: "cp key /root; truncate --size 40 key")
      #expect(!damaged.hasRestarted && damaged.output.contains("line 1 is not a key"), "\(damaged)")
      #expect(!damaged.output.contains("rejects") && !damaged.output.contains("eth9"), "\(damaged)")

      let staged = try host.upgrade(
        after: "cp /root/key .; echo hex:\(String(repeating: "c3", count: 32)) >signing-key")
      #expect(!staged.hasRestarted && staged.output.contains("has not been reloaded"), "\(staged)")
    }
  }
}
