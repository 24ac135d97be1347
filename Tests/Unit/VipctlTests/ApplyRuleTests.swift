import Configuration
import Glibc
import Simulator
import Status
import Testing
import TextOutput

@testable import ControlTool

/// The decisions of `vipctl apply`: the order, the right host, when a change has settled, and when to roll back.
struct ApplyRuleTests {
  private static func file(_ nodes: [Int], cluster: String = "c", address: Int = 39, members: [Int]? = nil) throws
    -> ClusterConfiguration
  {
    let entries = nodes.map { "{name: n\($0), address: 10.0.10.\($0)}" }.joined(separator: ", ")
    let router =
      "name: web, vrid: 12, addresses: [10.0.10.\(address)/24], nodes: \((members ?? nodes).map { "n\($0)" })"
    return try ClusterFile.parse(
      text: "cluster: \(cluster)\nnodes: [\(entries)]\nvirtual_routers: [{\(router)}]", fileName: ""
    ).get()
  }

  /// A node of the running cluster n1, n2, and n3.
  private static func host(_ number: Int, holder: Int = 1, digest: String = "old") -> HostState {
    let others = Set([1, 2, 3].filter { $0 != number }.map { "10.0.10.\($0)" })
    let daemon = DaemonState(
      node: "n\(number)", path: ClusterFile.standardPath, digest: digest,
      membership: Membership(cluster: "c", virtualAddresses: ["10.0.10.39"], otherNodes: others),
      routers: [DaemonState.Router(name: "web", addresses: ["10.0.10.39"], holders: ["n\(holder)"])])
    return HostState(digest: digest, daemon: daemon)
  }

  private static func nodes(under file: ClusterConfiguration, holder: Int = 1) -> [ApplyNode] {
    let names = file.nodes.map(\.name.rawValue)
    let running = [1, 2, 3].map { ApplyNode("n\($0)", before: host($0, holder: holder), under: file) }
    let added = names.contains("n4") ? [ApplyNode("n4", before: HostState(), under: file)] : []
    return (running + added).ordered(as: names + running.map(\.name).filter { !names.contains($0) })
  }

  @Test(
    "Nodes that leave change first, a holder last among them; then standbys, holders, and added nodes",
    arguments: [
      ([1, 2, 3], nil, 1, [3, 2, 1]), ([1, 2, 3], nil, 3, [2, 1, 3]), ([2, 3], nil, 1, [1, 3, 2]),
      ([4, 1, 2], nil, 2, [3, 1, 2, 4]), ([1, 2, 3], [2, 3], 1, [1, 3, 2]), ([3], nil, 2, [1, 2, 3]),
      ([2, 3], [3], 1, [2, 1, 3]),
    ] as [([Int], [Int]?, Int, [Int])])
  func order(nodes: [Int], members: [Int]?, holder: Int, expected: [Int]) throws {
    #expect(
      try Self.nodes(under: Self.file(nodes, members: members), holder: holder).map(\.name) == expected.map { "n\($0)" }
    )
  }

  @Test(
    "A file continues a cluster if it keeps an address, or the name and another node",
    arguments: [
      ([1, 2], "c", 39, true), ([1, 2], "renamed", 39, true), ([1, 2], "c", 40, true), ([1, 2], "other", 40, false),
      ([1, 7], "c", 40, false),
    ])
  func membership(nodes: [Int], cluster: String, address: Int, belongs: Bool) throws {
    let file = try Self.file(nodes, cluster: cluster, address: address)
    let node = ApplyNode("n1", before: Self.host(1), under: file)
    #expect((node.obstacle(under: file, path: ClusterFile.standardPath) == nil) == belongs)
    #expect(ApplyNode("n1", before: HostState(), under: file).obstacle(under: file, path: "/any") == nil)
  }

  /// Plays a rollout on which each step takes a second, and returns the steps.
  private func play(
    _ rollout: inout Rollout, change: (Rollout.Step, inout DaemonState) -> Void = { _, _ in },
    fails: (Int) -> Bool = { _ in false }
  ) -> [Rollout.Step] {
    var steps: [Rollout.Step] = []
    while case let step = rollout.step, step != .end, steps.count < 500 {
      var outcome = Rollout.Outcome.done
      if case .observe(let names, _) = step {
        var daemons: [String: DaemonState] = [:]
        for number in 1...3 where names.contains("n\(number)") {
          let digest = steps.contains(.install(on: "n\(number)")) ? "new" : "old"
          guard var daemon = Self.host(number, digest: digest).daemon else { continue }
          change(step, &daemon)
          daemons[daemon.node] = daemon
        }
        outcome = .observed(daemons)
      }
      rollout.record(fails(steps.count) ? .failed("lost") : outcome, at: .seconds(steps.count))
      steps.append(step)
    }
    return steps
  }

  private func rollout(of nodes: [ApplyNode], isForced: Bool = false) -> Rollout {
    Rollout(nodes, digest: "new", isForced: isForced, timeout: .seconds(30))
  }

  @Test(
    "Whichever steps fail, each installed node gets one commit or one restore, and never a mix of both",
    arguments: 0..<200)
  func failures(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    var rollout = rollout(of: try Self.nodes(under: Self.file(seed.isMultiple(of: 2) ? [1, 2, 3] : [1, 2, 3, 4])))
    var hasFailed = false
    let steps = play(
      &rollout,
      fails: { number in
        let fails = number == seed / 2 % 20 || hasFailed && random.next().isMultiple(of: 3)
        hasFailed = hasFailed || fails
        return fails
      })
    let installed = steps.compactMap { if case .install(let node) = $0 { node } else { nil } }
    let committed = steps.compactMap { if case .commit(let nodes) = $0 { nodes } else { nil } }
    let restored = steps.compactMap { if case .restore(let node) = $0 { node } else { nil } }
    #expect(rollout.step == .end && (rollout.failure != nil) == hasFailed)
    #expect(restored.isEmpty ? committed == [installed] : restored == installed.reversed() && committed.isEmpty)
    if !hasFailed { #expect(restored == [] && installed.count >= 3) }
  }

  @Test(
    "One member's view of a fault is enough. The rollback comes early if the evidence is clear",
    arguments: [(true, "n1", 8...20), (true, "n2", 30...45), (false, "n1", 30...45)]
      as [(Bool, String, ClosedRange<Int>)])
  func fault(isUnreachable: Bool, holder: String, seconds: ClosedRange<Int>) throws {
    var rollout = rollout(of: try Self.nodes(under: Self.file([1, 2, 3])))
    let steps = play(
      &rollout,
      change: { _, daemon in
        guard daemon.node == "n3" else { return }
        daemon.routers[0] = .init(
          name: "renamed", addresses: ["10.0.10.39"], holders: [holder], fault: "port 8099",
          isUnreachable: isUnreachable)
      })
    #expect(rollout.failure?.contains("port 8099") == true && seconds.contains(steps.count), "\(steps.count)")
  }

  @Test("What was broken before is no reason, and neither is any fault with --force", arguments: [true, false])
  func repair(isForced: Bool) throws {
    let file = try Self.file([1, 2, 3])
    var broken = Self.host(1)
    broken.daemon?.routers[0].fault = isForced ? nil : "unhealthy"
    var rollout = rollout(of: [ApplyNode("n1", before: broken, under: file)], isForced: isForced)
    #expect(play(&rollout, change: { $1.routers[0].fault = "unhealthy" }).last == .commit(on: ["n1"]))
  }

  @Test(
    "An earlier fault excuses only one that is no worse",
    arguments: [
      (.inDoubt, .inDoubt, true), (.inDoubt, .unreachable, false), (.starting, .unreachable, false),
      (.unhealthy, .notHeld, false), (.notHeld, .unhealthy, true), (.unreachable, .inDoubt, true),
    ] as [(AddressSummary.State, AddressSummary.State, Bool)])
  func worseFault(before: AddressSummary.State, after: AddressSummary.State, commits: Bool) throws {
    var host = Self.host(1)
    host.daemon?.routers[0].fault = before.rawValue
    host.daemon?.routers[0].state = before
    var rollout = rollout(of: [ApplyNode("n1", before: host, under: try Self.file([1, 2, 3]))])
    let steps = play(
      &rollout,
      change: { _, daemon in
        daemon.routers[0].fault = after.rawValue
        daemon.routers[0].state = after
      })
    #expect(steps.last == (commits ? .commit(on: ["n1"]) : .restore(on: "n1")))
  }

  @Test("An earlier fault does not excuse the loss of an address that answered", arguments: [true, false])
  func lostAnswers(wasReached: Bool) {
    var before = DaemonState.Router(name: "web", addresses: [], holders: ["n1"], fault: "a check", state: .unhealthy)
    var after = before
    before.isReached = wasReached
    after.isUnreachable = true
    #expect(Settling.obstacle(in: [after], before: [before])?.weight == (wasReached ? .unreachable : nil))
  }

  @Test("Nothing is committed before the probes have run again, or while a removed node holds an address")
  func evidence() throws {
    var rollout = rollout(of: try Self.nodes(under: Self.file([1, 2, 3])))
    var observations = 0
    _ = play(
      &rollout,
      change: { step, daemon in
        if observations > 0 || step == .observe(["n3", "n2", "n1"], recheck: true) { observations += 1 }
        daemon.hasNewEvidence = observations > 12
        if daemon.hasNewEvidence { daemon.routers[0].fault = "late" }
      })
    #expect(rollout.failure?.contains("late") == true)

    rollout = self.rollout(of: try Self.nodes(under: Self.file([2, 3])), isForced: true)
    #expect(!play(&rollout).contains(.install(on: "n3")) && rollout.failure?.contains("still holds") == true)
  }

  @Test(
    "The plan names the nodes whose file differs from most others",
    arguments: [
      (["old", "old", "old"], []), (["old", "fix", "old"], ["n2"]), (["old", "fix"], ["n1", "n2"]),
      (["new", "old", "new"], []),
    ] as [([String], [String])])
  func hotfix(digests: [String], named: [String]) throws {
    let file = try Self.file([1, 2, 3])
    let nodes = zip(1..., digests).map { ApplyNode("n\($0)", before: Self.host($0, digest: $1), under: file) }
    #expect(nodes.filter { !nodes.withOtherFile(than: $0, besides: "new").isEmpty }.map(\.name) == named)
  }

  @Test("A link-local address that two clusters share does not make them one")
  func sharedGateway() throws {
    func file(_ name: String, network: String) throws -> ClusterConfiguration {
      let router = "{name: r, vrid: 1, addresses: ['fe80::1/64', 'fd00:\(network)::9/64']}"
      let text = "cluster: \(name)\nnodes: [{name: n1, address: 'fd00:\(network)::1'}]\nvirtual_routers: [\(router)]"
      return try ClusterFile.parse(text: text, fileName: "").get()
    }
    let lab = Membership(of: try file("lab", network: "a"), onHostWith: [])
    #expect(try !lab.isContinued(by: file("office", network: "b")) && lab.isContinued(by: file("office", network: "a")))
  }

  @Test(
    "Only a hello proves a shared key, and a running node whose other key was deleted gets the cluster's",
    arguments: [
      ("B", "B", false, true, false), ("B", "B", true, false, false), (nil, "B", false, true, true),
      (nil, "A", true, false, false), (nil, nil, false, true, true),
    ] as [(String?, String?, Bool, Bool, Bool)])
  func key(onDisk: String?, running: String?, hearsHellos: Bool, differs: Bool, getsKey: Bool) throws {
    var hosts = [Self.host(1), Self.host(2)]
    hosts[0].keyFingerprint = "A"
    hosts[0].daemon?.keyFingerprint = "A"
    hosts[1].keyFingerprint = onDisk
    hosts[1].daemon?.keyFingerprint = running
    hosts[1].daemon?.liveNodes = hearsHellos ? ["n1"] : []
    let file = try Self.file([1, 2])
    let nodes = [ApplyNode("n2", before: hosts[1], under: file), ApplyNode("n1", before: hosts[0], under: file)]
    #expect(nodes.hasOtherKey(nodes[0], than: "A") == differs && nodes.lacksKey(nodes[0]) == getsKey)
  }

  @Test(
    "An edit is refused for a file that has changed since it was opened, but not for an older hotfix",
    arguments: [("old", "old", 1, []), ("old", "fix", 99, []), ("old", "fix", 9, ["n2"]), ("fix", "new", 99, ["n1"])]
      as [(String, String, Int, [String])])
  func changeDuringEdit(first: String, second: String, age: Int, changed: [String]) throws {
    let file = try Self.file([1, 2])
    let nodes = zip(1..., [first, second]).map { number, digest in
      ApplyNode("n\(number)", before: HostState(digest: digest, fileAge: .seconds(age)), under: file)
    }
    #expect(nodes.withFileChanged(since: "old", seen: [:], .seconds(60), besides: "new") == changed)
  }

  @Test("A node that was reached before the edit counts by its digest, whatever its clock says", arguments: [1, 99])
  func changeOnSeenNode(age: Int) throws {
    let file = try Self.file([1, 2])
    let nodes = zip(1..., ["stale", "restored"]).map { number, digest in
      ApplyNode("n\(number)", before: HostState(digest: digest, fileAge: .seconds(age)), under: file)
    }
    let seen = ["n1": "stale", "n2": "old"]
    #expect(nodes.withFileChanged(since: "old", seen: seen, .seconds(60), besides: "new") == ["n2"])
  }

  /// Each word is a node's file on disk, its age, and whether it is in effect (!), only valid (+), invalid (-), or missing.
  @Test(
    "An edit starts from the newest file that is in effect or, if none is, from the newest valid one",
    arguments: [
      ("a9! b5!", "ba"), ("a9! a9! b5!", "ba"), ("a9! b1+ c0-", "abc"), ("a9+ b5+ c1-", "bac"), ("a9! a1+ b5!", "ba"),
      ("a9! a2!", "a"), ("a9! .", "a"),
    ])
  func newestFile(nodes: String, order: String) {
    let hosts = nodes.split(separator: " ").enumerated().map { number, word in
      let letters = word.map(String.init)
      guard letters.count == 3 else { return (name: "n\(number)", state: HostState()) }
      var state = Self.host(number, digest: letters[0])
      state.digest = letters[0]
      state.fileAge = Int(letters[1]).map { .seconds($0) }
      state.membership = letters[2] == "-" ? nil : state.daemon?.membership
      if letters[2] != "!" { state.daemon = nil }
      return (name: "n\(number)", state: state)
    }
    #expect(FileVersion.all(on: hosts).map(\.digest).joined() == order)
  }

  @Test("Each side refuses another revision of the messages")
  func otherRevision() throws {
    let failure = #expect(throws: ApplyProtocol.Mismatch.self) { try ApplyProtocol.require(ApplyProtocol.revision + 1) }
    #expect("\(try #require(failure))".contains("finish the upgrade"))
    try ApplyProtocol.require(ApplyProtocol.revision)
  }

  @Test("A line beyond the limit is refused, and a profile's text is no message")
  func channel() throws {
    let zeros = open("/dev/zero", O_RDONLY)
    defer { close(zeros) }
    var endless = LineChannel(reading: zeros)
    #expect(throws: CommandFailure.self) { try endless.next(ApplyRequest.self) }

    var ends: [CInt] = [0, 0]
    try #require(pipe(&ends) == 0)
    defer { for end in ends { close(end) } }
    try LineChannel.write(Array("hello".utf8), to: ends[1], by: .now)
    try LineChannel.send(ApplyRequest.commit, to: ends[1], by: .now)
    var channel = LineChannel(reading: ends[0])
    guard case .text("hello") = try channel.next(ApplyRequest.self),
      case .message(.commit) = try channel.next(ApplyRequest.self)
    else { throw CommandFailure("the lines differ") }
  }

  @Test(
    "The report tells the running file from the one on disk",
    arguments: [
      ("old", "old", "has the old file"), ("new", "new", "has the new file"), ("third", "third", "has another file"),
      ("old", "new", "runs the old file, but has the new file on disk, which a restart would apply"),
      (nil, "new", "has the new file, and vipd is not running"), (nil, nil, "has no file, and vipd is not running"),
    ] as [(String?, String?, String)])
  func report(running: String?, onDisk: String?, expected: String) {
    let now = HostState(digest: onDisk, daemon: running.flatMap { Self.host(1, digest: $0).daemon })
    #expect(now.description(since: Self.host(1), newDigest: "new") == expected)
  }

  @Test("The cluster's key is that of the majority, even if the holder has another")
  func donor() throws {
    let file = try Self.file([1, 2, 3])
    let nodes = zip([3, 2, 1], ["A", "A", "B"]).map { number, key in
      var host = Self.host(number)
      host.keyFingerprint = key
      host.daemon?.keyFingerprint = key
      return ApplyNode("n\(number)", before: host, under: file)
    }
    #expect(nodes.keyDonor?.name == "n2")
  }
}
