import HostTools
import NetworkTypes
import Testbed
import Testing
import TextOutput

/// One fault on n1, and how often the address must move.
struct FaultTableRow: Sendable, CustomTestStringConvertible {
  /// The daemon's limit of open files: the lowest with which it starts.
  private static let maxDescriptors = 128

  let testDescription: String
  private let moves: Int
  private let happen: @Sendable (Cluster) async throws -> Void

  init(_ description: String, moves: Int, happen: @escaping @Sendable (Cluster) async throws -> Void) {
    testDescription = description
    self.moves = moves
    self.happen = happen
  }

  /// - Parameter knownDetours: sequences of new holders that count as a known issue, and not as a failure.
  func expectMoves(nodes: Int = 3, knownDetours: Set<[String]> = []) async throws {
    var file = ClusterFile(interval: "500ms")
    // The priorities are far apart, so that n3's Active_Down_Timer does not fire before n2's on a busy machine.
    file.priorities = [250, 200, 50]
    try await Cluster.with(file, on: .lan(nodes: nodes), daemons: false) { cluster in
      try startWithLimits(cluster)
      let watch = try cluster.watchHolders()
      try await cluster.settleOnN1()
      let client = try TrafficClient(from: cluster["client"], to: Cluster.address, period: .milliseconds(5))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
      let begin = Instant.now()
      try await happen(cluster)
      try await cluster.settleOnN1()
      try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
      let takers = watch.holdings(of: Cluster.address).filter { $0.from > begin }.map(\.node)
      let newHolders = zip(["n1"] + takers, takers).filter(!=).map(\.1)
      withKnownIssue("the address made a detour") {
        #expect(newHolders.count == moves, "the address moved to \(newHolders)")
      } when: {
        knownDetours.contains(newHolders)
      }
    }
  }

  /// Gives each vipd few descriptors and a small disk, so that a row can use them up.
  private func startWithLimits(_ cluster: Cluster) throws {
    for node in cluster.testbed.nodes {
      try node.perform("mkdir -p /run/vipd", "mount -t tmpfs -o size=256k,mode=755 tmpfs /run/vipd")
      _ = try node.script("exec prlimit --nofile=\(Self.maxDescriptors) \(Programs.beside("vipd").shellWord) \"$@\"")
    }
    cluster.replaceProgram(with: .vipd(file: cluster.fileText, executable: cluster.n1.scriptPath))
    try cluster.startAll()
  }
}

extension Cluster {
  var n1: TestbedNode { self["n1"] }

  /// Waits until only n1 has held the address for three intervals, in which the other nodes become Backups.
  fileprivate func settleOnN1() async throws {
    try await waitForHolders(of: [Self.address], for: .milliseconds(1500)) { $0 == ["n1"] }
  }
}
