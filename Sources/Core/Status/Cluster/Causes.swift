// Reduces the cluster's problems to one for each cause. One fault is often seen by several nodes, each from its own
// side. An admin should read it once, and get one alert for it.

import ProblemTypes
import TextOutput

extension Problem {
  /// Whether this problem says that the node `subject` does not receive the advertisements of the node `peer`.
  fileprivate var isAboutLostAdvertisements: Bool { peer != nil }
}

extension [Problem] {
  /// The problems without those that only follow from another one.
  var oneForEachCause: [Problem] {
    let contacts = compactMap(\.peer).uniqued.sorted().compactMap { MissingIPContact(of: $0, in: self) }
    let others = filter { problem in !problem.isAboutLostAdvertisements && !isConsequence(problem) }
    let distinct = contacts.filter { contact in !contacts.contains { $0.covers(contact) } }
    return others + distinct.map(\.problem) + lostAdvertisements(besides: contacts)
  }

  /// The nodes that report that they cannot send advertisements.
  var muteNodes: [String?] { filter { [.firewall, .notSent].contains($0.kind) }.map(\.node) }

  private func isConsequence(_ problem: Problem) -> Bool {
    switch problem.kind {
    case .unreadyStandby: contains { $0.isAboutLostAdvertisements && $0.subject == problem.subject }
    case .splitBrain: contains { $0.kind == .severalHolders && $0.virtualRouter == problem.virtualRouter }
    case .addressConflict: contains { $0.kind == .severalHolders && $0.address == problem.address }
    // Keep only one copy, because a node reports a service without tasks once for each virtual router that tracks it.
    case .swarm: problem != worstCopy(of: problem)
    case .missingAddress where problem.node != nil:
      contains { other in
        other.kind == .missingAddress && other.node == nil && other.virtualRouter == problem.virtualRouter
      }
    default: false
    }
  }

  private func worstCopy(of problem: Problem) -> Problem? {
    let copies = filter { $0.node == problem.node && $0.text == problem.text }
    return copies.first { $0.severity == .critical } ?? copies.first
  }

  /// Merges all reports of lost advertisements into one problem. Senders that cannot send at all are left out, because
  /// they report that themselves.
  private func lostAdvertisements(besides contacts: [MissingIPContact]) -> [Problem] {
    let muteNodes = muteNodes
    // Skip virtual routers for which a node has already traced the loss to differing configurations.
    let explainedRouters = filter { $0.kind == .oneWay && $0.peer == nil }.compactMap(\.virtualRouter)
    let losses = filter { loss in
      let isExplained = explainedRouters.contains { $0 == loss.virtualRouter }
      let lacksIP = contacts.contains { $0.holder == loss.peer && $0.standbys.contains(loss.subject ?? "") }
      return loss.isAboutLostAdvertisements && !muteNodes.contains(loss.peer) && !isExplained && !lacksIP
    }
    let receivers = losses.compactMap(\.subject).uniqued.sorted()
    guard let firstReceiver = receivers.first else { return [] }
    let senders = losses.compactMap(\.peer).uniqued.sorted()
    let verb = receivers.count == 1 ? "does" : "do"
    // If several nodes hold addresses, a node may be both a sender and a receiver. Naming the senders would then
    // suggest that it does not receive its own advertisements.
    let what =
      senders.contains(where: receivers.contains) ? "all advertisements" : "the advertisements of \(senders.inWords)"
    return [
      Problem(
        .oneWay, subject: receivers.inWords, "\(receivers.inWords) \(verb) not receive \(what)",
        advice: "`vipctl doctor` on \(firstReceiver) shows whether its firewall drops them")
    ]
  }
}
