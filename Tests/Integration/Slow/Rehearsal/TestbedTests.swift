import FoundationEssentials
import Glibc
import HostTools
import TestTraits
import Testing

@testable import ClusterSupport
@testable import Testbed

/// The test bed: nodes are separate hosts, faults do what they should, and nothing is left behind.
@Suite("Test bed", .secondTier, .runsClusters)
struct TestbedTests {
  @Test("Each node has its own name, processes, and /run")
  func nodesAreHosts() async throws {
    try await Testbed.with { testbed in
      let node = testbed["n2"]
      #expect(try node.run("hostname").output == "n2\n")
      try node.write("here", toRun: "some/file")
      #expect(try node.run("cat", ["/run/some/file"]).output == "here")
      #expect(try !testbed["n1"].run("cat", ["/run/some/file"]).status.isSuccess)

      try node.startProcess(named: "dockerd")
      try await eventually("the process has its name") { try node.run("pgrep", ["-x", "dockerd"]).status.isSuccess }
      #expect(try !testbed["n1"].run("pgrep", ["-x", "dockerd"]).status.isSuccess)
    }
  }

  @Test("A program's output and exit status are returned, and a missing program is named in the error")
  func runsPrograms() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      let result = try node.run("sh", ["-c", "cat; echo $WORD >&2; exit 3"], environment: ["WORD": "b"], input: "a ")
      #expect(result == CommandResult(status: .exited(3), output: "a b\n"))
      #expect(throws: TestbedError("no-such-program: cannot execute", cause: "no such file or directory")) {
        _ = try node.run("no-such-program")
      }
      let sleeper = try node.spawn("sleep", ["1000"])
      #expect(sleeper.isRunning)
      sleeper.terminate()
      #expect(try await sleeper.wait() == .killed(signal: SIGTERM))
      let talker = try node.spawn("echo", ["something"])
      #expect(try await talker.wait().isSuccess)
      #expect(talker.log == "something\n")
    }
  }

  @Test("The test bed notices addresses that are added and removed", arguments: ["10.0.10.39", "fd10::39"])
  func addresses(_ address: String) async throws {
    try await Testbed.with { testbed in
      let node = testbed["n3"]
      #expect(node.holds("10.0.10.33") && node.holds("fd10::33"))
      let length = address.contains(":") ? 64 : 24
      try node.require("ip", ["addr", "add", "\(address)/\(length)", "dev", "eth0"])
      #expect(node.addresses.contains(NodeAddress(interface: "eth0", address: address, prefixLength: length)))
      #expect(testbed.holders(of: address).map(\.name) == ["n3"])
      try node.deleteAddress("\(address)/\(length)")
      #expect(testbed.holders(of: address).isEmpty)
    }
  }

  @Test("Killing all processes of a node does not affect other nodes")
  func killsProcessesOfOneNode() async throws {
    try await Testbed.with { testbed in
      let here = try testbed["n1"].spawn("sleep", ["1000"])
      let there = try testbed["n2"].spawn("sleep", ["1000"])
      try testbed["n1"].killProcesses()
      #expect(try await here.wait() == .killed(signal: SIGKILL))
      #expect(there.isRunning)
      #expect(try testbed["n1"].run("true").status.isSuccess)
    }
  }
}

@Suite("A test bed leaves nothing behind", .secondTier, .runsClusters)
struct CleanupTests {
  @Test("Closing a test bed removes its processes, files, and control groups")
  func closed() async throws {
    let testbed = try Testbed()
    let sleeper = try testbed["n1"].spawn("sleep", ["1000"])
    try await testbed["n1"].freeze()
    try testbed.killHost(testbed["n2"])
    try testbed.bootHost(testbed["n2"])
    let traces = Traces(of: testbed)
    #expect(traces.found().contains("process \(sleeper.processIdentifier)"))
    testbed.close()
    #expect(sleeper.exitStatus == .killed(signal: SIGKILL))
    try await eventually("nothing is left, but there is \(traces.found())") { traces.found().isEmpty }
    testbed.close()
  }

  @Test("A test bed is removed when its test throws an error")
  func thrown() async throws {
    let traces = await #expect(throws: TracesAtError.self) {
      try await Testbed.with { testbed in throw TracesAtError(traces: Traces(of: testbed)) }
    }?.traces
    let found = try #require(traces)
    try await eventually("nothing is left, but there is \(found.found())") { found.found().isEmpty }
  }

  private struct TracesAtError: Error { let traces: Traces }

  @Test("The next test bed removes one whose owner was killed, even with a frozen node")
  func ownerKilled() async throws {
    // The owner runs in a node of another test bed, so it ends with this test at the latest.
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let owner = try await rehearsal(on: outer.client)
      // The directories are in the node's own /run, so the next rehearsal must run in the same node.
      let directories = "\(outer.client.runDirectory)/vipd-testbeds"
      let identifier = try #require(SmallFile.names(in: directories).first)
      try await outer.client.freeze("dockerd")
      owner.kill()
      try await owner.wait()
      #expect(SmallFile.names(in: directories).contains(identifier))
      let next = try await rehearsal(on: outer.client)
      #expect(!SmallFile.names(in: directories).contains(identifier))
      // One on each of the two nodes.
      #expect(try outer.client.run("pgrep", ["-c", "-x", "dockerd"]).output == "2\n")
      next.terminate()
      try await next.wait()
      #expect(SmallFile.names(in: directories).isEmpty)
    }
  }

  @Test("A control group that cannot be removed yet is removed later, after its owner has ended")
  func removesGroupLater() throws {
    let directory = try TestbedDirectory()
    defer { Files.remove(directory.path) }
    let group = "\(directory.path)/\(ControlGroups.prefix)ended-one"
    let own = "\(directory.path)/\(ControlGroups.prefix)\(directory.identifier)-one"
    for path in [group, own] { try Files.makeDirectory(path) }
    // A directory with a file cannot be removed either.
    try Files.write("", to: "\(group)/file")
    ControlGroups.removeAbandoned(in: directory.path)
    #expect(Files.exists(group))
    try #require(unlink("\(group)/file") == 0)
    ControlGroups.removeAbandoned(in: directory.path)
    #expect(!Files.exists(group) && Files.exists(own))
  }

  /// Starts `Packaging/rehearse` on a node, and waits until its test bed is up.
  private func rehearsal(on node: TestbedNode) async throws -> NodeProcess {
    let file = try node.write(RehearseCommandTests.cluster, toRun: "cluster.yaml")
    let command = try node.spawn(Programs.beside("rehearse"), [file, "--svg", "/run/out.svg"])
    try await eventually("the rehearsal's test bed is up") {
      try #require(command.isRunning, "\(command.log)")
      return command.log.contains("EVENT")
    }
    return command
  }
}

/// What a test bed has left on this machine: files, control groups, mounts, and processes.
private final class Traces: Sendable {
  let identifier: String
  let networks: Set<String>
  /// Open descriptors of the network namespaces, so that the kernel does not reuse their numbers.
  private let held: [Int32]

  init(of testbed: Testbed) {
    identifier = testbed.client.directory.identifier
    networks = Set(
      (testbed.nodes + [testbed.client]).compactMap { node in
        (try? node.living()).flatMap { Self.network(of: String($0.first.processIdentifier)) }
      })
    held = (testbed.nodes + [testbed.client]).compactMap { node in
      (try? node.living()).map { open("/proc/\($0.first.processIdentifier)/ns/net", O_RDONLY | O_CLOEXEC) }
    }
  }

  deinit { for descriptor in held where descriptor >= 0 { close(descriptor) } }

  func found() -> [String] {
    var found: [String] = []
    for base in ["/run/vipd-testbeds", "/tmp/vipd-testbeds"] + ControlGroups.hierarchies.map(\.path) {
      found += SmallFile.names(in: base).filter {
        $0 == identifier || $0.hasPrefix("\(ControlGroups.prefix)\(identifier)-")
      }.map { "\(base)/\($0)" }
    }
    found += (SmallFile.text("/proc/self/mountinfo") ?? "").split(separator: "\n").map(String.init)
      .filter { $0.contains("/\(identifier)/") || $0.contains("/\(identifier) ") }
    for process in SmallFile.names(in: "/proc") where process.first?.isNumber ?? false {
      if let network = Self.network(of: process), networks.contains(network) { found.append("process \(process)") }
    }
    return found
  }

  /// A process's network namespace, such as `net:[4026531840]`; nil if the process has ended.
  private static func network(of process: String) -> String? {
    try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/ns/net")
  }
}
