import ProblemTypes
import TextOutput

/// The first line of the status while something is wrong: the likeliest cause, and what it means for the addresses.
struct Headline {
  let summary: ClusterSummary

  /// `web1 does not answer, so 10.0.0.100 has no standby; web2 holds it`; nil if there is no problem.
  var text: String? {
    guard let worst = summary.problems.first else { return nil }
    if worst.severity == .critical { return text(ofOutage: worst) }
    let cause = first(of: Problem.Kind.doubts + Problem.Kind.nodeFaults, in: summary.problems) ?? worst
    guard !summary.addresses.isEmpty else { return words(for: cause) }
    if let loss = lostStandby(after: cause) { return "\(words(for: cause)), so \(loss)\(holderClause)" }
    return "\(words(for: cause)); \(summary.verdict)\(holderClause)\(standbyClause)"
  }

  /// `; web2 holds it`. Empty if the addresses have no common holder: the table then shows where each one is.
  private var holderClause: String {
    let holders = summary.addresses.map(\.holders).uniqued
    guard holders.count == 1, let holder = holders[0].first else { return "" }
    return "; \(holder) holds \(summary.addresses.flatMap(\.addresses).count == 1 ? "it" : "them")"
  }

  /// `; no standby is ready`. Empty if each held address has a ready standby, or may have one.
  private var standbyClause: String {
    let exposed = summary.addresses.filter { address in
      // These problems do not change the order of succession, so a ready standby may follow that successor.
      let lacksIPContact =
        address.next != nil && summary.problems.contains { [.noIPContact, .wrongCard].contains($0.kind) }
      let hasRiskySuccessor = address.isSuccessorClosed || lacksIPContact || !address.readiness.alternatives.isEmpty
      let mayHaveStandby = address.isReady || address.successor.isUnknown || hasRiskySuccessor
      return !address.holders.isEmpty && !mayHaveStandby
    }
    guard let first = exposed.first else { return "" }
    if exposed.count == summary.addresses.count { return "; no standby is ready" }
    let subject = exposed.count == 1 ? first.title : "\(exposed.flatMap(\.addresses).count) addresses"
    return "; no standby is ready for \(subject)"
  }

  private func text(ofOutage outage: Problem) -> String {
    switch outage.kind {
    case .unhealthyHolder, .noHolder:
      let confirmedOutage = summary.problems.first { problem in
        let address = summary.addresses.first { $0.virtualRouter == problem.virtualRouter }
        return problem.kind == .unreachable && address?.state == .unhealthy
      }
      guard let confirmedOutage else { return verdictWithCause }
      return "\(words(for: confirmedOutage)); \(verdictWithCause)"
    case .unreachable:
      let conflict = summary.problems.first { $0.kind == .addressConflict && $0.address == outage.address }
      guard let conflict else { return summary.verdict }
      return "\(summary.verdict): \(words(for: conflict))"
    default: return words(for: outage)
    }
  }

  /// The verdict on unhealthy or unheld addresses, with the node's fault that explains it.
  private var verdictWithCause: String {
    // Name a cause only if all addresses fail. Otherwise the cause might belong to another virtual router.
    guard summary.addresses.allSatisfy(\.state.isFailure) else { return summary.verdict }
    let holders = summary.addresses.flatMap(\.holders)
    let suspects = summary.problems.filter { problem in holders.isEmpty || holders.contains { $0 == problem.node } }
    // Prefer other causes to a silent node, which may have been down for days and be unrelated to this outage.
    let causes = [.blocked, .tracker, .drainedNode] + Problem.Kind.nodeFaults
    guard let cause = first(of: causes, in: suspects) else { return summary.verdict }
    return "\(summary.verdict): \(words(for: cause))"
  }

  private func first(of kinds: [Problem.Kind], in problems: [Problem]) -> Problem? {
    kinds.lazy.compactMap { kind in problems.first { $0.kind == kind } }.first
  }

  /// A problem in a few words, which name all nodes that have it.
  func words(for problem: Problem) -> String {
    problem.headline(among: summary.addresses, on: nodes(with: problem))
  }

  private func nodes(with problem: Problem) -> [String] {
    summary.problems.filter { $0.kind == problem.kind && $0.subject == problem.subject }.compactMap(\.node).uniqued
  }

  private func lostStandby(after cause: Problem) -> String? {
    guard Problem.Kind.nodeFaults.contains(cause.kind), let node = cause.node else { return nil }
    let exposed = summary.addresses.filter { address in
      let isServedElsewhere = address.state >= .held && !address.holders.contains(node)
      let isConcerned = cause.virtualRouter == nil || cause.virtualRouter == address.virtualRouter
      let isAboutSuccessor = address.next == nil || nodes(with: cause).contains { $0 == address.next }
      return isServedElsewhere && isConcerned && isAboutSuccessor && !address.isReady && !address.successor.isUnknown
    }
    guard let first = exposed.first else { return nil }
    let subject = exposed.count == 1 ? "\(first.title) has" : "\(exposed.flatMap(\.addresses).count) addresses have"
    return exposed.allSatisfy { $0.next == nil } ? "\(subject) no standby" : "\(subject) no ready standby"
  }
}

extension Problem {
  /// The problem in a few words, without details that change.
  ///
  /// - Parameter nodes: all nodes that have this problem, if they should be named together.
  func headline(among addresses: [AddressSummary], on nodes: [String] = []) -> String {
    let summary = addresses.first { $0.virtualRouter == virtualRouter }
    return kind.headline(Terms(of: self, on: nodes, addresses: summary?.title, unanswered: summary?.affectedTitle))
  }
}
