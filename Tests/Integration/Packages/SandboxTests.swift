import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

extension BootedHostsTests {
  /// For each tracker: a shell's condition that is false at first, and the command that makes it true.
  private static let conditions: [(name: String, condition: String, change: String)] = [
    ("tmp", "[ -e /tmp/maint ]", "touch /tmp/maint"),
    ("var-tmp", "[ -e /var/tmp/maint ]", "touch /var/tmp/maint"),
    ("home", "[ -e /home/maint ]", "touch /home/maint"),
    ("run-user", "[ -e /run/user/maint ]", "touch /run/user/maint"),
    ("shm", "[ -e /dev/shm/maint ]", "touch /dev/shm/maint"),
    ("device", "[ -e /dev/drbd0 ]", "ln -s null /dev/drbd0"),
    ("module", "[ -e /usr/lib/modules/new ]", "touch /usr/lib/modules/new"),
    ("mount", "mountpoint -q /srv", "mount -t tmpfs none /srv"),
    ("writable", "[ -w /opt ]", "chmod 777 /opt"),
    ("hostname", "uname -n | grep -qx renamed", "hostname renamed"),
    ("process", "pgrep -x sleep", "systemd-run sleep 600"),
  ]

  @Test("A sandboxed script sees the host as the admin's shell does")
  func sandboxTellsTheTruth() async throws {
    var trackers: [String: String] = ["flag": "file: /tmp/maint"]
    for row in Self.conditions { trackers[row.name] = "script: '\(row.condition)', shell: true, timeout: 20s" }
    trackers["home-mount"] = "script: [/usr/bin/mountpoint, -q, /home], timeout: 20s"
    try await withHost(tracking: trackers, after: "mkdir -p /usr/lib/modules /run/user") { host in
      #expect(try host.passingTrackers() == [])
      for row in Self.conditions { try host.must("sh", "-c", row.change) }
      try await host.waitForPassing(Set(trackers.keys).subtracting(["home-mount"]))
    }
  }

  /// Commands that an ordinary user's shell can run, and that common options of systemd's sandbox break.
  private static let ordinaryCommands = [
    "ip": "ip address | grep -q 127.0.0.1",
    "nice": "test -z \"$(nice -n 10 true 2>&1)\"",
    "chgrp": "chgrp $(id -g) $(mktemp)",
    "jit": "python3 -c \"import mmap; mmap.mmap(-1, 4096, prot=7)\"",
    "personality": "setarch --addr-no-randomize true",
    "capability": "/opt/capable",
    "home": "set -u; test $HOME = ~vipd-checks",
  ]

  @Test("A sandboxed script gets an ordinary user's answer, and a refused ping names the setting that allows it")
  func ordinaryCommands() async throws {
    var trackers = Self.ordinaryCommands
    trackers["ping"] = "ping -c 1 127.0.0.1 >/dev/null 2>&1"
    trackers["raw"] = "python3 -c \"import socket; socket.socket(socket.AF_INET, socket.SOCK_RAW, 112)\""
    let setup = """
      sysctl net.ipv4.ping_group_range='1 0'
      cp /bin/true /opt/capable
      setcap cap_net_bind_service=ep /opt/capable
      """
    let checks = trackers.mapValues { "script: '\($0)', shell: true, timeout: 20s" }
    try await withHost(tracking: checks, after: setup) { host in
      #expect(try host.passingTrackers() == Set(Self.ordinaryCommands.keys))
      #expect(try host.status().trackers.filter { $0.detail.contains("ping_group_range") }.map(\.name) == ["ping"])
      try host.must("sysctl", "net.ipv4.ping_group_range=0 65535")
      try await host.waitForPassing(Set(Self.ordinaryCommands.keys).union(["ping"]))
    }
  }

  @Test("A `unit` check follows an alias, also that of a template")
  func unitAlias() async throws {
    let setup = #"""
      cd /etc/systemd/system
      printf '[Service]\nExecStart=/bin/sleep 600\n[Install]\nAlias=%s\n' mysql.service >mariadb.service
      printf '[Service]\nExecStart=/bin/sleep 600\n[Install]\nAlias=%s\n' db@.service >pg@.service
      systemctl enable mariadb.service pg@.service
      systemctl start mysql.service db@1.service
      """#
    let trackers = ["alias": "unit: mysql.service", "one": "unit: db@1.service", "two": "unit: db@2.service"]
    try await withHost(tracking: trackers, after: setup) { host in
      #expect(try host.passingTrackers() == ["alias", "one"])
      try host.must("systemctl", "stop", "mariadb.service")
      try await host.waitForPassing(["one"])
      try host.must("systemctl", "start", "mariadb.service")
      try await host.waitForPassing(["alias", "one"])
    }
  }

  @Test("Neither systemd nor vipd kills a helper that is slow to start")
  func slowHelper() async throws {
    let setup = #"""
      mkdir /etc/systemd/system/vipd-checks@.service.d
      printf '[Service]\nExecStart=\nExecStart=/bin/sh -c "sleep 12; exec /usr/sbin/vipd --helper checks"\n' \
        >/etc/systemd/system/vipd-checks@.service.d/slow.conf
      """#
    try await withHost(tracking: ["here": "file: /etc"], after: setup) { host in
      try await host.waitForPassing(["here"])
      #expect(try host.must("systemctl", "show", "--value", "--property", "NAccepted", "vipd-checks.socket") == "1\n")
    }
  }

  /// Boots a host with the package, runs the shell commands in `setup`, and waits until vipd has run each check.
  private func withHost(
    tracking trackers: [String: String], after setup: String, _ body: (BootedHost) async throws -> Void
  ) async throws {
    let file = """
      cluster: sandbox
      nodes: [{name: n1, address: 10.0.10.31}]
      trackers: {\(trackers.map { "\($0): {\($1)}" }.joined(separator: ", "))}
      virtual_routers:
        - {name: main, vrid: 39, addresses: [10.0.10.39/24], track: [\(trackers.keys.joined(separator: ", "))]}

      """
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"])
      try host.must("sh", "-c", "apt-get install --yes /packages/*.deb")
      try host.installKey()
      try host.write(file, to: "/etc/vipd/vipd.yaml")
      try host.must("sh", "-ec", setup + "\nsystemctl daemon-reload; systemctl start vipd")
      try await eventually(within: .seconds(60), "each check has run") {
        try host.status().trackers.filter { $0.checks ?? 0 > 0 }.count == trackers.count
      }
      try await body(host)
    }
  }
}

extension BootedHost {
  fileprivate func passingTrackers() throws -> Set<String> { Set(try status().trackers.filter(\.up).map(\.name)) }

  fileprivate func waitForPassing(_ names: Set<String>) async throws {
    try await eventually(within: .seconds(60), "exactly \(names.sorted()) pass") { try passingTrackers() == names }
  }
}
