// The recipe "Run a service on the holder" of guides/Hooks.md, as it is printed there, on two hosts that run systemd.

import FoundationEssentials
import Repository
import Status
import TestTraits
import Testbed
import Testing

@Suite("A service that follows the address", .secondTier, .runsClusters)
struct FollowingServiceTests {
  private static let unitPath = "/etc/systemd/system/app.service"
  private static let unit = """
    [Service]
    ExecStart=/bin/sh -c '[ ! -e /broken ] && exec python3 -m http.server --directory /srv 8080'
    ExecStop=/bin/sh -c 'while [ -e /slow ]; do sleep 0.1; done'
    Restart=always

    """

  @Test("The check notices a missing unit and a crash loop")
  func noticedFaults() async throws {
    try await withCluster { one, two in
      try two.must("sh", "-c", "mv \(Self.unitPath) /unit; systemctl daemon-reload")
      try await awaitStatus(on: one, saying: "not-found")
      #expect(try !one.run("vipctl", "drain").status.isSuccess)
      try await serves(one)
      try two.must("sh", "-c", "mv /unit \(Self.unitPath); systemctl daemon-reload")
      try await awaitStatus(on: one, saying: "n2, ready")

      try one.must("sh", "-c", "touch /broken; systemctl kill --signal KILL app")
      try await serves(two)
      try one.run("sh", "-c", "rm /broken; systemctl reset-failed app")
      try await awaitStatus(on: two, saying: "n1, ready")
      #expect(try two.state() == .active)
    }
  }

  @Test("After a manual stop, or a clean exit without Restart=always, the address stays, and `verify` reports it")
  func unnoticedFaults() async throws {
    try await withCluster { one, two in
      try one.must("sh", "-c", "sed -i /^Restart/d \(Self.unitPath); systemctl daemon-reload")
      // systemd counts the end by SIGTERM as a clean exit.
      for verb in ["stop", "kill"] {
        try await awaitStatus(on: two, saying: "is reachable")
        try one.must("systemctl", verb, "app")
        try await awaitStatus(on: two, saying: "CRITICAL")
        #expect(try one.state() == .active && unitState(on: one) == "inactive")
        try one.must("systemctl", "start", "app")
      }
    }
  }

  @Test("A drain does not wait for a slow stop, and the service stays away from a holder that has rebooted")
  func moves() async throws {
    try await withCluster { one, two in
      try one.must("touch", "/slow")
      try one.must("vipctl", "drain")
      try await serves(two)
      try await wait(for: "the slow stop", on: one) { try unitState(on: one) == "deactivating" }
      try one.must("sh", "-c", "rm /slow; vipctl resume")
      try await wait(for: "the stop", on: one) { try unitState(on: one) == "inactive" }
      try await awaitStatus(on: two, saying: "n1, ready")

      let rebooted = try await two.reboot()
      try await serves(one)
      try await awaitStatus(on: one, saying: "n2, ready")
      #expect(try unitState(on: rebooted) == "inactive")
    }
  }

  @Test("The service keeps running when vipd or its helper is replaced")
  func restarts() async throws {
    try await withCluster { one, _ in
      let process = try one.must("systemctl", "show", "--property", "MainPID", "app")
      let commands = [
        "systemctl restart vipd", "pkill -KILL -x vipd", "pkill -STOP -o -x vipd-root",
        "systemctl restart 'vipd-root@*'",
      ]
      for command in commands {
        let helper = try one.must("pgrep", "-o", "-x", "vipd-root").dropLast()
        try one.must("sh", "-c", command)
        try await wait(for: "another helper after \(command)", on: one) {
          try !one.exists("/proc/\(helper)") && one.run("pgrep", "-x", "vipd-root").status.isSuccess
        }
        try await serves(one)
        #expect(try one.must("systemctl", "show", "--property", "MainPID", "app") == process, "\(command)")
      }
    }
  }

  // MARK: - The cluster

  /// Runs `body` when the service runs on n1, and n2 is ready to take over.
  private func withCluster(_ body: (BootedHost, BootedHost) async throws -> Void) async throws {
    let testbed = try Testbed(.lan(nodes: 2))
    defer { testbed.close() }
    let holder = try await boot(testbed["n1"])
    try await serves(holder)
    let standby = try await boot(testbed["n2"])
    try await awaitStatus(on: holder, saying: "n2, ready")
    try await body(holder, standby)
  }

  private func boot(_ node: TestbedNode) async throws -> BootedHost {
    let host = try await BootedHost.boot(on: node)
    try host.must("sh", "-c", "dpkg --install /packages/*.deb")
    try host.write(clusterFile(), to: "/etc/vipd/vipd.yaml")
    try host.write(Self.unit, to: Self.unitPath)
    try host.installKey()
    try host.must("systemctl", "enable", "--now", "vipd")
    return host
  }

  private func clusterFile() throws -> String {
    let guide = try String(
      contentsOfFile: "\(Repository.root)/Packaging/Documentation/guides/Hooks.md", encoding: .utf8)
    let recipe = try #require(guide.split(separator: "```").first { $0.hasPrefix("yaml\ntrackers:") })
    return """
      cluster: hosts
      nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
      \(recipe.trimmingPrefix("yaml").replacing("192.168.20.", with: "10.0.10."))
      """
  }

  private func unitState(on host: BootedHost) throws -> Substring {
    try host.run("systemctl", "is-active", "app").output.dropLast()
  }

  private func serves(_ host: BootedHost) async throws {
    try await wait(for: "the address and the service", on: host) {
      try unitState(on: host) == "active" && host.state() == .active && host.status().hooks.first?.isDone == true
    }
  }

  private func awaitStatus(on host: BootedHost, saying text: String) async throws {
    try await wait(for: "'\(text)' in \((try? host.run("vipctl", "status").output) ?? "")", on: host) {
      let words = try host.run("vipctl", "status").output.split(whereSeparator: \.isWhitespace)
      return words.joined(separator: " ").contains(text)
    }
  }

  private func wait(for what: String, on host: BootedHost, _ condition: () throws -> Bool) async throws {
    try await eventually(within: .seconds(90), "\(what) on \(host.name)\n\((try? host.journal()) ?? "")") {
      try condition()
    }
  }
}
