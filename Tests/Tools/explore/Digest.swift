import Connections
import Failover
import Glibc
import HostTools
import NetworkTypes
import Repository
import SimulatedScenarios
import Simulator
import Synchronization

/// Prints one digest for the named scenarios, and one for random clusters.
func printDigests(of seeds: ClosedRange<UInt64>) -> Never {
  guard getenv("SWIFT_DETERMINISTIC_HASHING") != nil else { fail("a digest needs SWIFT_DETERMINISTIC_HASHING=1") }
  let directory = Repository.root + "/Tests/Simulation/Scenarios"
  let files = SmallFile.names(in: directory).filter { $0.hasSuffix(".txt") }.sorted()
  printDigest(of: "scenarios", files) { _ = scenario(in: "\(directory)/\($0)").run(detail: .nothing, checkers: []) }
  printDigest(of: "random clusters", seeds) {
    _ = ScenarioGenerator.scenario(seed: $0).run(detail: .nothing, checkers: [])
  }
  exit(0)
}

private func printDigest<Input>(of title: String, _ inputs: some Collection<Input>, run: (Input) -> Void) {
  let digest = Digest()
  for (index, input) in inputs.enumerated() {
    show("\(index) of \(inputs.count) \(title)")
    digest.beginRun()
    Simulation.$observer.withValue(digest) { run(input) }
  }
  show("")
  print("\(digest.hexadecimal)  \(inputs.count) \(title), \(digest.directiveCount) directives")
}

/// `explore digest FIRST-LAST`: the proof that a refactoring has not changed what a node does.
///
/// It hashes every directive of every node, with its time, the node's next deadline, and the resulting events for kept
/// connections. That includes each packet and each line of the log. Swift's synthesized hashes use values and the order
/// of declarations, but no names. Digests are comparable only between builds with the same compiler.
private final class Digest: Simulation.Observer {
  private struct State {
    var hasher = Hasher()
    var directiveCount = 0
    /// The observer of each node in the present run, by the node's name.
    var connectionObservers: [String: NodeObserver] = [:]
  }

  private let state = Mutex(State())

  var directiveCount: Int { state.withLock { $0.directiveCount } }

  var hexadecimal: String {
    let hasher = state.withLock { $0.hasher }
    return String(UInt(bitPattern: hasher.finalize()), radix: 16)
  }

  func beginRun() {
    state.withLock { $0.connectionObservers = [:] }
  }

  func record(_ directives: [Directive], of node: Node, at now: Instant) {
    state.withLock { state in
      let name = node.conditions.name
      let events = state.connectionObservers[name, default: NodeObserver()].events(for: directives, of: node, at: now)
      state.hasher.combine(name)
      state.hasher.combine(now)
      state.hasher.combine(directives)
      state.hasher.combine(node.nextDeadline)
      state.hasher.combine(events)
      state.directiveCount += directives.count
    }
  }
}
