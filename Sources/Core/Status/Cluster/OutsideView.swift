// Combines the standbys' results of `verify` for one virtual router into a state and, if they fail, a problem.
//
// With the key `verify` in the cluster file, each standby regularly tries to connect to the addresses, as a client
// would. Each such try is an *attempt*.

import Failover
import NetworkTypes
import ProblemTypes
import TextOutput

/// The standbys' results of `verify` for one virtual router.
public struct OutsideView: Codable, Sendable, Hashable {
  /// For how long after a change a result may still describe the time before it.
  static let settlingTime = DemotionRule.settlingTime

  /// Each standby's result, by the node's name. Empty while there is no holder, and for a moment after a move.
  public var nodes: [String: Reachability]
  /// Whether any node has ever reached the addresses.
  public var hasSucceeded: Bool
  /// Nil unless every observer loses a large share of its attempts at the present holder.
  var loss: Loss?

  /// A loss of packets that no observer contradicts.
  struct Loss: Codable, Sendable, Hashable {
    /// The smallest share that an observer has lost.
    let percent: Int
    let observers: [String]

    init?(seenBy nodes: [String: Reachability]) {
      let results: [String: Reachability] = nodes.filter { $0.value.result != .unknown }
      guard let least = results.values.map({ $0.lossPercent ?? 0 }).min(), least > 0 else { return nil }
      percent = least
      observers = results.keys.sorted()
    }
  }

  enum CodingKeys: String, CodingKey {
    case nodes, loss
    case hasSucceeded = "has_succeeded"
  }

  /// The nodes that reach the addresses reliably.
  public var reachers: [String] { nodes.filter { $0.value.result == .reachable }.keys.sorted() }

  /// Whether any node reaches the addresses, even if not reliably.
  public var hasResponse: Bool { nodes.values.contains { [.reachable, .unreliable].contains($0.result) } }

  /// The state that the results show; nil if no node has a result.
  public var state: AddressSummary.State? {
    let results = Set(nodes.values.map(\.result)).subtracting([.unknown])
    switch results {
    case []: return nil
    case [.reachable]: return .reachable
    case [.unreachable] where hasSucceeded: return .unreachable
    default: return .inDoubt
    }
  }

  /// The results in words: `port 443 times out from web2 and web3`. Nodes without a result are named only if no node
  /// has one.
  public var sentence: String {
    let shown = nodes.filter { state == nil || $0.value.result != .unknown }
    let findings = shown.mapValues { Reachability(result: $0.result, detail: $0.detail) }
    let groups = Dictionary(grouping: findings, by: \.value).mapValues { $0.map(\.key).sorted() }
    let parts = groups.map { reachability, names in reachability.sentence(from: names.inWords) }
    return parts.isEmpty ? "no other node has verified it" : parts.sorted().joined(separator: "; ")
  }

  /// The addresses that ``state`` describes: those that fail, or all if no node names one.
  func affectedAddresses(among addresses: [String]) -> [String] {
    let reported = Set(nodes.values.flatMap { $0.failedAddresses ?? [] }.map(\.description))
    let failing = addresses.filter(reported.contains)
    return failing.isEmpty ? addresses : failing
  }

  /// Whether no node can make an attempt, and none has ever succeeded.
  public var wasNeverPossible: Bool {
    let noNodeCanTry = state == nil && !nodes.isEmpty && nodes.values.allSatisfy { $0.detail != nil }
    return noNodeCanTry && !hasSucceeded
  }

  /// Whether the evidence is that on which `failover: true` acts. A standby adds an outage survey only with that key, and
  /// only if it cannot even connect.
  public var showsClosedHolder: Bool {
    state == .unreachable && nodes.values.filter(\.isFailure).allSatisfy { $0.outageSurvey != nil }
  }

  /// Returns a problem if attempts fail.
  func problem(of location: AddressSummary, on holder: String) -> Problem? {
    guard state?.isFailure == true || loss != nil else { return nil }
    var location = location
    location.addresses = affectedAddresses(among: location.addresses)
    let holderClause = location.checks == .passing ? "\(holder) holds it and its checks pass" : "\(holder) holds it"
    guard hasSucceeded else {
      return location.problem(.neverReached, .warning, "\(holderClause), but `verify` has never succeeded: \(sentence)")
    }
    if let loss {
      var text: String =
        "\(holderClause), but about \(loss.percent) % of the probes from \(loss.observers.inWords) fail"
      if loss.observers.count == 1 { text += "; either node may be at fault" }
      return location.problem(.partlyReachable, .critical, text)
    }
    guard state == .unreachable else {
      let doubt = reachers.isEmpty ? sentence : "the other nodes disagree: \(sentence)"
      return location.problem(.partlyReachable, .warning, "\(holderClause), but \(doubt)")
    }
    return location.problem(.unreachable, .critical, "\(holderClause), but \(sentence)")
  }
}
