import ControlAPI
import Glibc
import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// What a crash of vipd leaves for the admin. `BootedHostsTests` resolves a backtrace with the package's symbols.
@Suite("Crashes", .secondTier, .runsClusters, .printsDaemonLogs)
struct CrashTests {
  @Test("A helper and the daemon log their version and a backtrace, and no thread of vipd's blocks a trap")
  func backtrace() async throws {
    CrashLog.expect("SIGSEGV", "SIGILL")
    try await Cluster.with(ClusterFile(trackers: ["web": "tcp: 80"]), on: .lan(nodes: 1)) { cluster in
      try await cluster.allNodesAreHealthy()
      try cluster.n1.signal(SIGSEGV, to: "vipd-checks")
      try await cluster.awaitLog(of: "n1", saying: "vipd-checks \(vipdVersion) crashed with SIGSEGV", "vipd(+0x")

      let masks = try cluster.n1.shell("ps -L -o blocked= -p $(pgrep --oldest --exact vipd)").split(separator: "\n")
      #expect(Set(masks.map { mask in UInt64(mask, radix: 16).map { $0 & 1 << (SIGILL - 1) } }) == [0], "\(masks)")
      let daemon = try cluster.daemon("n1")
      daemon.send(SIGILL)
      #expect(try await daemon.wait() == .killed(signal: SIGILL))
      #expect(daemon.log.contains("vipd \(vipdVersion) crashed with SIGILL"))
    }
  }

  @Test("vipd dies although its standard error is full, also as process 1", arguments: [false, true])
  func fullOutput(isProcessOne: Bool) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), daemons: false) { cluster in
      let wrapper = isProcessOne ? "unshare --pid --fork --mount-proc" : ""
      let line = try "mkfifo /run/log; exec \(wrapper) \(Programs.beside("vipd").shellWord) \"$@\" 2<>/run/log"
      let daemon = try cluster.start("n1", executable: cluster.n1.script(line))
      try await cluster.holder(is: "n1")
      let filling = try cluster.n1.shell("dd if=/dev/zero of=/run/log bs=1 oflag=nonblock")
      try #require(filling.contains("temporarily unavailable"))
      try cluster.n1.perform("pkill -ILL --oldest --exact vipd")
      #expect(try await daemon.wait() == (isProcessOne ? .exited(128 + SIGILL) : .killed(signal: SIGILL)))
    }
  }

  @Test("The standby sends an alert about a crash loop of the first node, and the address stays")
  func crashLoop() async throws {
    CrashLog.expect("SIGILL")
    let alerts = "alerts: [{http: {url: 'http://10.0.10.250:81/', body: '${status}'}}]"
    try await Cluster.with(text: ClusterFile().text(for: .lan(nodes: 2)) + alerts, on: .lan(nodes: 2)) { cluster in
      let receiver = try AlertReceiver(on: cluster["client"])
      try await cluster.holder(is: "n1")
      let transitions = try cluster.router(on: "n2").transitions
      try await eventually(within: .seconds(120), "n2 reports the crash loop, not \(receiver.messages)") {
        try cluster.daemon("n1").send(SIGILL)
        try await cluster.startAgain("n1")
        try await cluster.holder(is: "n1")
        try await Task.sleep(for: .seconds(1))
        return receiver.messages.contains { $0.contains(/WARNING: vipd keeps restarting on n1.*Reported by n2/) }
      }
      #expect(try cluster.router(on: "n2").transitions == transitions)
    }
  }

  @Test("A crash that a test has not declared fails that test, even if the host has died since")
  func undeclaredCrash() async throws {
    try await withKnownIssue {
      try await FailsOnCrashes.run {
        try await Cluster.with(ClusterFile(), on: .lan(nodes: 1)) { cluster in
          try await cluster.holder(is: "n1")
          try cluster.daemon("n1").send(SIGBUS)
          try await cluster.daemon("n1").wait()
          try cluster.testbed.killHost(cluster.n1)
        }
      }
    } matching: { issue in
      issue.comments.contains { $0.rawValue.contains("crashed with SIGBUS") }
    }
  }

  @Test("Other threads can use OpenSSL while vipd exits", .needs(.strace))
  func slowExit() async throws {
    try await Cluster.with(ClusterFile().keepingConnections, on: .lan(nodes: 2), daemons: false) { cluster in
      let strace = "strace -o /dev/null -e inject=exit_group:delay_enter=2s"
      let script = try cluster["n2"].script("exec \(strace) \(Programs.beside("vipd").shellWord) \"$@\"")
      try cluster.n1.startEchoService()
      try cluster.start("n1")
      let standby = try cluster.start("n2", executable: script)
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      try cluster["n2"].perform("pkill --oldest --exact vipd")
      // The holder tells the standby about each new connection, in an encrypted list.
      var connections: [EchoConnection] = []
      try await cluster.wait(until: "the standby has exited") {
        connections += try cluster["client"].converse(with: Cluster.address)
        return !standby.isRunning
      }
      #expect(standby.exitStatus == .exited(0) && !standby.log.contains("crashed"))
    }
  }

  /// The first reader of the maps is Swift's runtime, which finds the arguments with them.
  @Test(
    "vipd exits for a retry if the host runs out of files during its start", .needs(.strace),
    arguments: [("/proc/self/maps", 2, "cannot limit access to files"), ("state.json", 1, "cannot open")])
  func shortage(path: String, firstFailure: Int, message: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), daemons: false) { cluster in
      let strace = "strace -o /dev/null -P \(path) -e inject=openat:error=ENFILE:when=\(firstFailure)+"
      let script = try cluster.n1.script("exec \(strace) \(Programs.beside("vipd").shellWord) \"$@\"")
      let daemon = try cluster.start("n1", executable: script)
      #expect(try await daemon.wait() == .exited(71) && daemon.log.contains(message))
    }
  }
}
