import Glibc
import Repository
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The privileges in the systemd unit must be enough to start vipd. setpriv sets the user and the capabilities, because
/// systemd does not run here.
@Suite("Unit file", .secondTier, .runsClusters, .printsDaemonLogs)
struct UnitFileTests {
  /// The capabilities in a line of the unit file, such as `CAP_NET_ADMIN CAP_NET_RAW`.
  private func capabilities(of key: String) throws -> [String] {
    let path = Repository.root + "/Systemd/vipd.service"
    let file = try #require(fopen(path, "r"), "\(path) cannot be read")
    defer { fclose(file) }
    var buffer = [CChar](repeating: 0, count: 4096)
    while fgets(&buffer, CInt(buffer.count), file) != nil {
      let line = String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
      guard line.hasPrefix("\(key)=") else { continue }
      return line.dropFirst(key.count + 1).split { $0.isWhitespace }.map(String.init)
    }
    return []
  }

  @Test("The password can be a systemd credential, and without it vipd says what to add to the unit")
  func credential() async throws {
    var file = ClusterFile(trackers: [:], more: ["version: 2", "password: {credential: vrrp}"])
    file.routers[0].interval = "1s"
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      func start(_ name: String, credentials: String?) throws -> NodeProcess {
        let node = cluster[name]
        let path = try node.write(cluster.fileText, toRun: "rehearsal/vipd.yaml")
        try node.require("install", ["-d", "/run/vipd"])
        if let credentials { try node.write(credentials, toRun: "keys/vrrp") }
        return try node.spawn(
          Programs.beside("vipd"), ["--config", path, "--node", name, "--control", "/run/vipd/vipd.sock"])
      }
      let without = try start("n1", credentials: nil)
      #expect(try await without.wait() == .exited(78))
      #expect(
        without.log.contains(
          "ingress: password: credential vrrp: /run/keys/vrrp: no such file or directory (add LoadCredential=vrrp:PATH to vipd's unit"
        ),
        "\(without.log)")
      for (name, secret) in [("n1", "s3cret\n"), ("n2", "s3cret"), ("n3", "another")] {
        _ = try start(name, credentials: secret)
      }
      try await cluster.wait(until: "n2 receives n1's advertisements") {
        try cluster.router(on: "n2").activeRouter?.node == "n1"
      }
      try await cluster.wait(until: "n3, which has another password, discards them") {
        (try cluster.router(on: "n3").discarded["authentication"] ?? 0) > 0
      }
    }
  }

  @Test("vipd starts with the unit's capabilities, and again after a SIGKILL that left its socket behind")
  func restarts() async throws {
    func set(_ key: String) throws -> String {
      let capabilities = try capabilities(of: key)
      #expect(!capabilities.isEmpty)
      return "-all," + capabilities.map { "+" + $0.dropFirst("CAP_".count).lowercased() }.joined(separator: ",")
    }
    let bounds = try set("CapabilityBoundingSet")
    let ambient = try set("AmbientCapabilities")
    try await Cluster.with(ClusterFile(trackers: [:]), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      // systemd creates this directory for the unit's user, which is `nobody` here.
      try node.require("install", ["-d", "-m", "755", "-o", "nobody", "/run/vipd"])
      let path = try node.write(cluster.fileText, toRun: "rehearsal/vipd.yaml")
      for attempt in ["first", "second"] {
        let daemon = try node.spawn(
          "setpriv",
          [
            "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", "--inh-caps", ambient, "--ambient-caps",
            ambient,
            "--bounding-set", bounds, "--no-new-privs", Programs.beside("vipd"), "--config", path, "--node", "n1",
          ])
        try await cluster.wait(until: "the \(attempt) vipd responds") { (try? cluster.status("n1")) != nil }
        daemon.kill()
        try await daemon.wait()
      }
    }
  }
}
