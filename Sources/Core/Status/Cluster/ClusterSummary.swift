// The top of the status: whether something is wrong, and where each address is. ``ClusterView`` builds it for `vipctl
// status`, `watch` and `probe`, the live page, `doctor`, and the metrics.

import Failover
import ProblemTypes
import TextOutput

/// The verdict on a cluster, with its problems and the place of each address.
public struct ClusterSummary: Codable, Sendable, Hashable {
  private static let maxListedAddresses = 4

  /// The cluster's overall health, from its clients' point of view.
  public enum Level: String, Codable, Sendable, Hashable, CaseIterable {
    case ok
    /// No problem is known, but vipd still waits for an election, an address, a report, or a first health check.
    case starting
    /// No address is known to fail, but the next failure may cause an outage.
    case warning
    /// At least one address fails, or may fail.
    case critical
  }

  /// The level of the worst problem.
  public var level: Level
  /// The states of the addresses, in words: `10.0.10.39 is reachable from web2`.
  public var verdict: String
  /// The main problem and its effect, in words; nil unless the level is a warning or critical, or a
  /// standby has not reported or been checked yet.
  public var headline: String?
  /// The problems of all addresses and nodes, the worst first.
  public var problems: [Problem]
  /// One summary for each virtual router, in the cluster file's order.
  public var addresses: [AddressSummary]

  /// The cluster is not reported as OK while a node's health is unknown, or an admin would reboot the next node too
  /// early.
  ///
  /// - Parameters:
  ///   - awaitedNodes: the nodes whose first report may still arrive.
  ///   - uncheckedNodes: the live nodes whose first health checks have not finished.
  public init(
    problems: [Problem], addresses: [AddressSummary], awaitedNodes: [String] = [], uncheckedNodes: [String] = []
  ) {
    self.problems = problems.worstFirst
    self.addresses = addresses
    verdict = Self.verdict(on: addresses)
    if problems.contains(where: { $0.severity == .critical }) {
      level = .critical
    } else if !problems.isEmpty {
      level = .warning
    } else if addresses.contains(where: { [.starting, .unknown].contains($0.state) }) {
      level = .starting
    } else if !awaitedNodes.isEmpty {
      level = .starting
      headline = "no report has arrived from \(awaitedNodes.inWords) yet; \(verdict)"
    } else if !uncheckedNodes.isEmpty {
      level = .starting
      headline = "the health checks of \(uncheckedNodes.inWords) have no result yet; \(verdict)"
    } else {
      level = .ok
    }
    if level != .starting { headline = Headline(summary: self).text }
  }

  /// `OK, 10.0.10.39 passes its checks`, or `WARNING: web1 does not answer, so 10.0.10.39 has no standby`.
  public var firstLine: String {
    let level = level.rawValue.uppercased()
    return headline.map { "\(level): \($0)" } ?? "\(level), \(verdict)"
  }

  /// Whether this node has no network, and cannot know where the addresses are.
  public var isCutOff: Bool {
    problems.contains { $0.severity == .critical && [.cutOff, .nodeAddress].contains($0.kind) }
  }

  /// Whether the only doubt about an address is that `verify` has never succeeded, as behind an allow-list.
  public func isOnlyUnverified(_ address: AddressSummary) -> Bool {
    guard address.outsideView?.hasSucceeded == false, let holder = address.holders.first else { return false }
    return !problems.contains { problem in
      let isOutage = problem.severity == .critical && problem.virtualRouter == address.virtualRouter
      return isOutage || problem.castsDoubt(on: address.addresses, of: address.virtualRouter, heldBy: holder)
    }
  }

  /// One line for `systemctl status`: `web1 holds 10.0.10.39; OK, 10.0.10.39 passes its checks`
  public func line(for node: String) -> String {
    let held = addresses.filter { $0.holders.contains(node) }.flatMap(\.addresses)
    let list = held.count > Self.maxListedAddresses ? "\(held.count) addresses" : held.inWords
    return "\(node) holds \(held.isEmpty ? "no address" : list); \(firstLine)"
  }

  /// Describes the addresses with one clause per state. Working addresses are mentioned only if all addresses work.
  private static func verdict(on addresses: [AddressSummary]) -> String {
    guard !addresses.isEmpty else { return "there is no virtual address" }
    let doubtful = addresses.filter { $0.state < .held }
    let shown = (doubtful.isEmpty ? addresses : doubtful).sorted { $0.state < $1.state }
    let total = addresses.flatMap(\.addresses).count

    let clauses = shown.map(\.stateInWords).uniqued.map { state in
      clause(about: shown.filter { $0.stateInWords == state }, in: state, total: total)
    }
    return clauses.joined(separator: "; ")
  }

  /// The verdict on virtual routers in the same state: `2 of 5 addresses are unhealthy`. The group must not be empty.
  private static func clause(about group: [AddressSummary], in state: String, total: Int) -> String {
    let count = group.flatMap(\.affectedAddresses).count
    let haveSameObservers = Set(group.map(\.observersInWords)).count == 1
    let observers = haveSameObservers ? group[0].observersInWords : ""
    // Readers take "is healthy" to mean that clients are served, which only `verify` can show.
    let onlyPassesChecks = group[0].state == .healthy
    if count <= 1 {
      return group[0].affectedTitle + (onlyPassesChecks ? " passes its checks" : " is \(state)\(observers)")
    }
    let amount = count == total ? "\(total)" : "\(count) of \(total)"
    return "\(amount) addresses " + (onlyPassesChecks ? "pass their checks" : "are \(state)\(observers)")
  }
}

/// Where the addresses of one virtual router are, and which node takes over next.
public struct AddressSummary: Sendable, Hashable {
  /// How well the addresses work, as far as the evidence shows. A worse state compares as less.
  public enum State: String, Codable, Sendable, Hashable, CaseIterable, Comparable {
    /// No host has one of the addresses.
    case notHeld = "not_held"
    /// The holder's checks fail.
    case unhealthy
    /// Every standby that runs `verify` fails to reach the addresses.
    case unreachable
    /// Two hosts have the addresses, a hook or service that directs clients to the holder fails, or only some `verify`
    /// attempts succeed.
    case inDoubt = "in_doubt"
    /// This node is cut off, it has no report of the holder, or a new holder is still adding the addresses.
    case unknown
    /// The first election or the first health check has not finished.
    case starting
    /// The holder's kernel has confirmed the addresses.
    case held
    /// The addresses are held, and the holder's checks pass.
    case healthy
    /// A standby has just reached the addresses with `verify`.
    case reachable

    /// Whether there is evidence that clients are not served, or may not be.
    public var isFailure: Bool { self <= .inDoubt }

    public static func < (one: State, other: State) -> Bool {
      let worseThanOther = allCases.prefix { $0 != other }
      return worseThanOther.contains(one)
    }
  }

  /// What the election knows about the next move, besides the successor.
  public struct Outlook: Codable, Sendable, Hashable {
    /// The other nodes of the virtual router.
    public var peers: [String] = []
    /// The node that takes the addresses back now, or after its failback delay; nil if no failback is pending.
    public var failback: String?
    /// Whether the successor has not been healthy for its failback delay yet, or its switch port may still block.
    public var isSuccessorOnProbation: Bool = false

    enum CodingKeys: String, CodingKey {
      case peers
      case failback = "failback_to"
      case isSuccessorOnProbation = "next_on_probation"
    }
  }

  public var virtualRouter: String
  /// The virtual addresses, without prefix lengths, and without link-local addresses if there are others.
  public var addresses: [String]
  /// The nodes that hold the addresses: usually one, and none if no holder is known.
  public var holders: [String]
  /// How long the holder has had the addresses, across restarts of its vipd; nil if this is not known.
  public var since: Duration?
  public var successor: SuccessorStatus
  public var state: State
  /// The result of the holder's health checks; nil if it is not known.
  public var checks: CheckSummary?
  /// What the standbys see of the addresses; nil without `verify`.
  public var outsideView: OutsideView?
  /// Whether `vipctl move` keeps the addresses on the holder.
  public var isPinned: Bool
  public var movesLastHour: Int
  /// Whether a hook is running or being retried on the holder. It may be what routes the clients there.
  public var areHooksUnfinished: Bool = false
  public var outlook = Outlook()
  /// What speaks against each node. The JSON has only the concerns.
  public var readiness = Readiness()

  /// Whether clients get no service. A holder whose check is wrong still serves, which `verify` shows.
  public var isOutage: Bool { state <= .unreachable && outsideView?.hasResponse != true }

  /// Whether the successor is healthy, but its port is closed now.
  var isSuccessorClosed: Bool {
    guard let next, readiness.healthyStandbys.contains(next) else { return false }
    return readiness[next].contains { $0.closedPort != nil }
  }

  /// The successor's name; nil if no particular node is known to be next.
  public var next: String? { successor.node }

  /// Whether another node is ready to take over.
  public var isReady: Bool { successor.isReady }

  /// The name in messages: the first address, or the virtual router's name if its addresses are not known.
  public var title: String { addresses.first ?? virtualRouter }

  /// The addresses that are in ``state``. Only `verify` can show that some fail while the others work.
  fileprivate var affectedAddresses: [String] {
    guard let outsideView, outsideView.state == state else { return addresses }
    return outsideView.affectedAddresses(among: addresses)
  }

  /// Like ``title``, but names a failing address if `verify` fails for only some of them.
  public var affectedTitle: String { affectedAddresses.first ?? virtualRouter }

  /// The state as the words that follow "10.0.10.39 is".
  public var stateInWords: String {
    switch state {
    case .held where checks == .absent: "held (no health check)"
    case .unknown: "in an unknown state"
    case .starting: "not checked yet"
    default: state.rawValue.replacing("_", with: " ")
    }
  }

  /// The nodes that reach the addresses: ` from web2 and web3`. Empty unless the state is `reachable`.
  fileprivate var observersInWords: String {
    guard state == .reachable, let outsideView else { return "" }
    return " from \(outsideView.reachers.inWords)" + (checks == .absent ? " (no health check)" : "")
  }

  /// Whether the holder is so new that the results of `verify` may still be about the previous one.
  public var hasJustMoved: Bool {
    guard let since else { return false }
    return since < OutsideView.settlingTime
  }

  /// A sentence about the successor: `web2 is next, and ready`.
  public var successorSentence: String { successor.sentence }

  /// The successor as a table cell: `web2, ready`.
  public var nextInWords: String {
    switch successor {
    case .ready(let node): "\(node), ready"
    case .notReady(let node, let reason): "\(node), not ready: \(reason ?? "it is unhealthy")"
    case .nextPrimary: "the next primary"
    case .nobody(let reason): "none: \(reason)"
    case .unknown: "unknown"
    case .noHolder: "none"
    }
  }

  /// Creates a problem whose text begins with the address.
  func problem(_ kind: Problem.Kind, _ severity: Problem.Severity, _ text: String, advice: String? = nil) -> Problem {
    Problem(
      kind, severity: severity, virtualRouter: virtualRouter, address: addresses.first, "\(title): \(text)",
      advice: advice)
  }
}

/// Which node takes over if the holder fails, and whether that node is ready.
public enum SuccessorStatus: Sendable, Hashable {
  case ready(node: String)
  case notReady(node: String, reason: String?)
  /// The addresses go to whichever node becomes the database's primary.
  case nextPrimary
  /// No other node can take over.
  case nobody(reason: String)
  /// This node cannot know whether another node would take over.
  case unknown(reason: String?)
  /// No holder is known, so there is no successor either.
  case noHolder

  var sentence: String {
    switch self {
    case .ready(let node): "\(node) is next, and ready"
    case .notReady(let node, let reason): "\(node) is next, but not ready: \(reason ?? "it is unhealthy")"
    case .nextPrimary: "it follows the primary"
    case .nobody(let reason): "no other node can take over: \(reason)"
    case .unknown: "it is unknown which node is next"
    case .noHolder: "no other node can take over: none participates"
    }
  }

  /// Like ``sentence``, but also says why the successor is unknown.
  var sentenceWithCause: String {
    guard case .unknown(let reason?) = self else { return sentence }
    return "\(sentence): \(reason)"
  }

  var node: String? {
    switch self {
    case .ready(let node), .notReady(let node, _): node
    case .nextPrimary, .nobody, .unknown, .noHolder: nil
    }
  }

  var isReady: Bool {
    switch self {
    case .ready, .nextPrimary: true
    case .notReady, .nobody, .unknown, .noHolder: false
    }
  }

  var isUnknown: Bool {
    if case .unknown = self { true } else { false }
  }

  /// Why the successor is not ready, or why none is known.
  var reason: String? {
    switch self {
    case .notReady(_, let reason), .unknown(let reason): return reason
    case .nobody(let reason): return reason
    case .ready, .nextPrimary, .noHolder: return nil
    }
  }
}
