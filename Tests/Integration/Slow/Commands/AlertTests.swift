import Glibc
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// The examples of Monitoring.md with real daemons and a real receiver: the last alert agrees with the status.
@Suite("Alerts", .secondTier, .runsClusters, .printsDaemonLogs)
struct AlertTests {
  private static let allIsWell = "OK. 10.0.10.39 is on n1."

  @Test("A dead standby, and a dead sender")
  func deaths() async throws {
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      try cluster.testbed.killHost(cluster["n3"])
      try await phone.awaitLast("WARNING: n3 does not answer. 10.0.10.39 is on n1. Reported by n1.")
      try cluster.testbed.killHost(cluster["n1"])
      try await phone.awaitLast("WARNING: n1 and n3 do not answer. 10.0.10.39 is on n2. Reported by n2.")
      #expect(phone.messages.count == 3 && !phone.messages.joined().contains("advertisements"))
    }
  }

  @Test("A service that fails on all nodes, and a failover to a broken node")
  func outage() async throws {
    try await Phone.with(example: "hooks.slack.com") { cluster, phone in
      for node in ["n3", "n2", "n1"] { try cluster[node].perform("touch /run/broken") }
      try await phone.awaitLast("CRITICAL: 10.0.10.39 is unhealthy", "proxy fails on n1, n2")
      try cluster.testbed.killHost(cluster["n1"])
      try await phone.awaitLast("CRITICAL: 10.0.10.39 is unhealthy", "is on n2. Reported by n2.")
      #expect(phone.messages.allSatisfy { $0.hasPrefix(#"/services/T1/B2/token {"text": "system-test: "#) })
    }
  }

  @Test("After the holder's switch port was cut for 8 s, the last message names the node that has the address")
  func cutPort() async throws {
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      try cluster.testbed.partition(cluster["n1"])
      try await Task.sleep(for: .seconds(8))
      #expect(cluster["n2"].holds(Cluster.address))
      try cluster.testbed.heal(cluster["n1"])
      try await cluster.holder(is: "n1")
      try await Task.sleep(for: .seconds(20))
      try await phone.awaitLast(Self.allIsWell)
    }
  }

  @Test(
    "A receiver that fails is a warning, delays no move, and later gets the present status",
    arguments: ["down", "hung"])
  func failingReceiver(fault: String) async throws {
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      try cluster["client"].perform("touch /run/\(fault)")
      try cluster["n3"].perform("touch /run/broken")
      try await cluster.awaitStatus(on: "n3", saying: "an alert failed, and is being retried")
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
      try cluster["client"].perform("rm /run/\(fault)")
      try await phone.awaitLast("n1 is drained", "is on n2")
      try await cluster.wait(until: "the warning has ended") {
        try !cluster.vipctl("status", on: "n3").output.contains("alert")
      }
      #expect(!phone.messages.joined().contains("alert"))
    }
  }

  @Test("While the first node restarts every 10 s, the second one reports a fault")
  func restartingSender() async throws {
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      try cluster["n3"].perform("touch /run/broken")
      for _ in 0..<4 {
        try cluster.daemon("n1").send(SIGUSR2)
        try await cluster.startAgain("n1")
        try await Task.sleep(for: .seconds(10))
      }
      #expect(phone.messages.last?.contains(/proxy fails on n3.*Reported by n2/) == true, "\(phone.messages)")
    }
  }

  @Test("After a move, an OK message says why")
  func cause() async throws {
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      try cluster.command("move", "n2", on: "n1")
      try await phone.awaitLast("OK. 10.0.10.39 is on n2. It moved because an admin moved it to n2. Reported by n1.")
    }
  }

  @Test("A cluster file with errors is reported without its text")
  func rejectedReload() async throws {
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      try cluster.write(text: "s3cret: 1")
      #expect(try cluster.vipctl("reload", on: "n1").output.contains("s3cret"))
      try await phone.awaitLast("WARNING: n1 does not use its latest cluster file", "Reported by n1.")
      #expect(!phone.messages.joined().contains("s3cret"))
    }
  }

  @Test("The dead man's switch gets the probe's result")
  func deadMansSwitch() async throws {
    let crontab = try DocumentationPage.block(of: "Monitoring.md", with: "hc-ping.com")
    try await Phone.with(example: "ntfy.sh") { cluster, phone in
      let command = crontab.replacing("* * * * * root ", with: "").replacing("https://hc-ping.com", with: Phone.url)
      let probe = "\(try Programs.beside("vipctl").shellWord) probe"
      _ = try cluster["n2"].shell(command.replacing("vipctl probe", with: probe))
      try await phone.awaitLast("/YOUR-UUID/0")
    }
  }
}

/// The alerts of a cluster, as its admin gets them.
private struct Phone {
  static let url = "http://10.0.10.250:81"

  let cluster: Cluster
  let receiver: AlertReceiver

  /// Runs `body` once a cluster with the guide's example for this host has sent its first message.
  static func with(example host: String, _ body: (Cluster, Phone) async throws -> Void) async throws {
    var file = ClusterFile(trackers: ["proxy": "script: [/usr/bin/test, '!', -e, /run/broken], timeout: 10s"])
    file.priorities = nil
    let alerts = try DocumentationPage.block(of: "Monitoring.md", with: "https://\(host)")
      .replacing("https://\(host)", with: url).replacing("/etc/vipd", with: "/run")
    try await Cluster.with(text: file.text(for: .lan()) + "\n" + alerts, daemons: false) { cluster in
      let phone = Phone(cluster: cluster, receiver: try AlertReceiver(on: cluster["client"]))
      for node in cluster.testbed.nodes {
        try node.write("T1/B2/token\n", toRun: "slack")
        try node.write("my-cluster\n", toRun: "ntfy")
      }
      try cluster.startAll()
      try await phone.awaitLast("system-test: OK. 10.0.10.39 is on n1. Reported by n1.")
      try await body(cluster, phone)
    }
  }

  var messages: [Substring] { receiver.messages }

  func awaitLast(_ texts: String...) async throws {
    try await cluster.wait(until: "the last message has \(texts):\n\(messages)") {
      texts.allSatisfy { messages.last?.contains($0) == true }
    }
  }
}
