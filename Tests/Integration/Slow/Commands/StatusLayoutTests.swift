import NetworkTypes
import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport
@testable import Peers

/// What the status tells an admin beside its verdict: the order of many addresses, hints, and the state of the disk.
@Suite("The status for people", .secondTier, .runsClusters, .printsDaemonLogs)
struct StatusLayoutTests {
  @Test("Of eleven addresses, the broken ones come first, each with its cause, and the others by number")
  func order() async throws {
    try await Cluster.with(text: ClusterFile.elevenAddresses) { cluster in
      let entries =
        #/(?s)ADDRESS[^\n]*\n10.0.10.105 .*postfix fails.*\n10.0.10.107 .*disk fails.*\n10.0.10.96 .*\n10.0.10.106 /#
      var page = ""
      try await cluster.wait(until: "the status is in order, and short, not:\n\(page)") {
        page = try cluster["n1"].run(Programs.beside("vipctl"), ["status"]).output
        return page.contains(entries) && page.split(separator: "\n").count <= 26
      }
    }
  }

  @Test("A check that has only ever passed on one node brings no guess about a database")
  func primary() async throws {
    try await Cluster.with(ClusterFile(trackers: ["leader": "file: /run/leader"]), services: false) { cluster in
      try cluster["n2"].write("", toRun: "leader")
      try await cluster.awaitStatus(on: "n2", saying: "WARNING: the health check leader fails on n1 and n3")
      #expect(try cluster.status("n2").summary.problems.compactMap(\.fix.advice) == [])
    }
  }

  @Test(
    "A full or read-only state disk is a warning, and vipd still holds the address",
    arguments: [("size=16k", "its disk is full"), ("ro", "Read-only file system")])
  func stateDisk(option: String, text: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.perform(
        "mkdir -p /run/state /run/vipd", "mount -t tmpfs -o \(option) none /run/state", "! cp /dev/zero /run/state/")
      let file = try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.spawn(Programs.beside("vipd"), ["--config", file], environment: ["STATE_DIRECTORY": "/run/state"])
      try await cluster.awaitStatus(on: "n1", saying: "WARNING: n1 cannot save vipd's state; 10.0.10.39 is held", text)

      guard option != "ro" else { return try await cluster.awaitStatus(on: "n1", saying: "repair the disk") }
      try node.perform("rm /run/state/zero")
      try await cluster.wait(until: "the failed write is repeated") {
        try !node.shell("cat /run/state/history.jsonl").isEmpty
      }
    }
  }

  @Test("The service manager learns what the node holds")
  func serviceManager() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      let listener = """
        import os, socket
        os.umask(0)
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        manager.bind('/run/notify')
        while True: print(manager.recv(1000))
        """
      let manager = try node.spawn("python3", ["-uc", listener])
      try await cluster.wait(until: "the socket exists") {
        try node.run("test", ["-S", "/run/notify"]).status.isSuccess
      }
      let file = try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.spawn(Programs.beside("vipd"), ["--config", file], environment: ["NOTIFY_SOCKET": "/run/notify"])
      try await cluster.wait(until: "the status has the address, not \(manager.log)") {
        manager.log.contains("STATUS=n1 holds 10.0.10.39; OK")
      }
    }
  }

  @Test("Idle connections that are reopened at once lock out no probe, and event streams no `vipctl watch`")
  func idleClients() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let clients = """
        for client in {1..32}; do curl --silent 127.0.0.1:9112/v1/events >/dev/null & done
        sleep 2
        for client in {1..70}; do while :; do read </dev/tcp/127.0.0.1/9112; done 2>/dev/null & done
        touch /run/flooding; wait
        """
      let node = cluster["n1"]
      try node.spawn("nice", ["bash", "-c", clients])
      try await cluster.wait(until: "all clients run") {
        try node.run("test", ["-e", "/run/flooding"]).status.isSuccess
      }
      for _ in 1...10 {
        #expect(try node.run("curl", ["--silent", "--fail", "127.0.0.1:9112/metrics"]).status.isSuccess)
      }
      let stream = try node.spawn(
        "curl", ["--silent", "--no-buffer", "--unix-socket", "/run/vipd/vipd.sock", "localhost/v1/events"])
      try await cluster.wait(until: "the stream is open") { stream.log.contains("vipd's events") }
    }
  }

  @Test("If a pulled cable also removes the host's address, as with systemd-networkd, the status names the link")
  func pulledCable() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      // On a network without any traffic, n2 could not tell whose cable is at fault.
      let client = try TrafficClient(from: cluster["client"], to: Cluster.address, period: .milliseconds(100))
      defer { _ = client.stop() }
      try cluster.testbed.cutLink(of: cluster["n1"])
      try cluster["n1"].perform("ip address flush dev eth0")
      try await cluster.awaitStatus(on: "n2", saying: "WARNING: n1 does not answer, so 10.0.10.39 has no standby")
      try await cluster.awaitStatus(on: "n1", saying: "CRITICAL: n1 has lost its network", "eth0 is down")
    }
  }

  @Test("Messages with another key in the name of a dead node do not hide that it is dead")
  func junk() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.inject(.hostCrash, on: "n2")
      let key = try #require(ClusterKey(hexadecimal: String(repeating: "12", count: 32)))
      let sealing = EnvelopeKey(key, trafficClass: .hellos, to: try #require(IPAddress("10.0.10.31")))
      let envelope = Envelope.seal([1, 2, 3], from: try #require(IPAddress("10.0.10.32")), with: sealing)
      let escaped = envelope.map { "\\x" + String($0, radix: 16) }.joined()
      let sender = "printf '\(escaped)' >/run/junk; while sleep 0.3; do cat /run/junk >/dev/udp/10.0.10.31/9112; done"
      try cluster.testbed.client.spawn("bash", ["-c", sender])
      try await cluster.wait(until: "junk has arrived") { try cluster.status("n1").strays.unsigned > 15 }
      try await cluster.awaitStatus(on: "n1", saying: "WARNING: n2 does not answer")
    }
  }
}
