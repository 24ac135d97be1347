// Defines which parts of the cluster's status `alerts` compares and sends, and which node sends them.
//
// A message contains only what vipd writes itself: the problems' headlines, and the beginning of a move's cause. The
// full texts could leak a secret, because they can quote a program's output, Docker's errors, or the cluster file.

import NetworkTypes
import ProblemTypes
import TextOutput

/// The parts of a status whose change is worth a message.
public struct AlertState: Sendable, Equatable {
  private struct ProblemIdentity: Sendable, Hashable {
    var kind: Problem.Kind
    var node: String?
    var virtualRouter: String?
    var subject: String?
  }

  let level: ClusterSummary.Level
  /// The holders of each virtual router, by its name.
  private(set) var holders: [String: [String]] = [:]
  private let problems: Set<ProblemIdentity>

  public init(_ view: ClusterView) {
    let summary = view.summaryForAlerts
    level = summary.level
    let identities = summary.problems.map { problem in
      ProblemIdentity(
        kind: problem.kind, node: problem.node, virtualRouter: problem.virtualRouter, subject: problem.subject)
    }
    problems = Set(identities)
    for address in summary.addresses { holders[address.virtualRouter] = address.holders }
  }

  /// The same on all nodes that see this state.
  var digest: UInt64 {
    let places: [[String]] = holders.map { router, nodes in [router] + nodes }
    let faults: [[String]] = problems.map { problem in
      [problem.kind.rawValue, problem.node ?? "", problem.virtualRouter ?? "", problem.subject ?? ""]
    }
    let lines: [String] = (places + faults).map { $0.joined(separator: "\t") }.sorted()
    return ([level.rawValue] + lines).joined(separator: "\n").utf8.fnv1aHash
  }
}

/// The values of an alert's placeholders. vipd sends them to a helper as JSON.
public struct AlertMessage: Codable, Sendable, Hashable {
  /// The maximum number of characters in the list of problems, and in the list of addresses.
  private static let maxListLength = 400
  /// The maximum number of characters in one item of either list.
  private static let maxItemLength = 200

  public var node: String
  public var level: ClusterSummary.Level
  /// `web1`, `web1 and web2`, `no node`, or `unknown` while this node is cut off.
  public var holders: String
  /// The whole message on one line: `web: WARNING: web1 does not answer. 10.0.0.9 is on web2. Reported by web2.`
  public var status: String

  /// - Parameter previous: the state in the last alert that this node has delivered to the same receiver.
  public init(_ view: ClusterView, cluster: String, after previous: AlertState? = nil) {
    let summary = view.summaryForAlerts
    let allHolders = summary.addresses.flatMap(\.holders).uniqued
    node = view.cluster.local.name
    level = summary.level
    holders = summary.isCutOff ? "unknown" : Self.words(forHolders: allHolders)

    let problems = summary.problems.map(Headline(summary: summary).words(for:)).uniqued
    var verdict = "\(cluster): \(level.rawValue.uppercased())"
    if !problems.isEmpty { verdict += ": \(Self.boundedList(problems))" }
    let places = summary.addresses.map { "\($0.title) is on \(Self.words(forHolders: $0.holders))" }
    let whereabouts = summary.isCutOff ? "It is unknown where the addresses are" : Self.boundedList(places)
    let move = level == .ok ? Self.sentenceAboutMove(in: view, since: previous) : nil
    let sentences = [verdict, whereabouts, move ?? "", "Reported by \(node)."].filter { !$0.isEmpty }
    status = printable(sentences.joined(separator: ". "))
  }

  /// `It moved because proxy failed on web1`, about the first address that has a new holder for a known reason. The fault
  /// may be over, so that nothing else in the message shows it.
  private static func sentenceAboutMove(in view: ClusterView, since previous: AlertState?) -> String? {
    let addresses = view.summary.addresses
    for address in addresses {
      let router = address.virtualRouter
      guard let holder = address.holders.first, previous?.holders[router]?.contains(holder) == false else { continue }
      let lastMove = view.history.last { $0.isMove && $0.virtualRouter == router }
      guard let lastMove, lastMove.to == holder, let cause = withoutDetails(lastMove.cause) else { continue }
      return "\(addresses.count == 1 ? "It" : address.title) moved because \(cause)"
    }
    return nil
  }

  /// A cause up to its first colon and space, after which it may quote a secret. Nil if that is only a node's name.
  private static func withoutDetails(_ cause: String) -> String? {
    // Scalars are compared, because a combining mark would form one character with the space.
    let scalars = cause.unicodeScalars
    let end = scalars.firstRange(of: ": ".unicodeScalars)?.lowerBound ?? scalars.endIndex
    let summary = String(scalars[..<end].prefix(maxItemLength))
    let isSingleWord = !summary.contains(" ")
    return isSingleWord ? nil : summary
  }

  private static func words(forHolders holders: [String]) -> String { holders.isEmpty ? "no node" : holders.inWords }

  /// Joins as many items as fit into `maxListLength`, and appends how many were left out.
  private static func boundedList(_ items: [String]) -> String {
    var shown: [String] = []
    var length = 0
    for item in items.map({ String($0.unicodeScalars.prefix(maxItemLength)) }) {
      length += item.unicodeScalars.count + "; ".count
      guard length <= maxListLength else { break }
      shown.append(item)
    }
    if shown.count < items.count { shown.append("and \(items.count - shown.count) more") }
    return shown.joined(separator: "; ")
  }
}

extension ClusterView {
  /// Whether this node sends alerts. It defers to any live node that is listed earlier in the configuration, has the
  /// same configuration, can deliver alerts, and does not restart so often that it might never send one.
  public var isAlertSender: Bool {
    let earlierNodes = cluster.liveNodes.prefix { $0.name != cluster.local.name }
    let stableNodes = earlierNodes.filter { cluster.local.peer($0.name)?.restartsRepeatedly != true }
    return !stableNodes.map(\.known.report).contains { report in
      let canDeliver = !report.health.problems.contains { $0.kind == .failedAlert }
      return canDeliver && report.digest == cluster.local.report.digest
    }
  }

  /// The summary without failed alerts. Otherwise each delivery after a failure would cause another message.
  ///
  /// The last live node also omits that it receives no packets. That is normal on a quiet network, and a node that is
  /// really deaf cannot deliver the message over that network.
  fileprivate var summaryForAlerts: ClusterSummary {
    var problems = summary.problems.filter { $0.kind != .failedAlert }
    if cluster.liveNodes.count == 1 { problems.removeAll(where: \.isAboutReceivingNothing) }
    return ClusterSummary(
      problems: problems, addresses: summary.addresses, awaitedNodes: cluster.awaitedNodes,
      uncheckedNodes: cluster.uncheckedNodes)
  }
}
