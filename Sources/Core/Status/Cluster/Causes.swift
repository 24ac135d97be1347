// Reduces the cluster's problems to one for each cause. One fault is often seen by several nodes, each from its own
// side. An admin should read it once, and get one alert for it.

import ProblemTypes
import TextOutput

extension [Problem] {
  /// The problems without those that only follow from another one.
  ///
  /// - Parameter backups: returns the live Backups of the virtual router with this name.
  func oneForEachCause(addresses: [AddressSummary], backups: (String) -> [String] = { _ in [] }) -> [Problem] {
    let contacts = compactMap(\.peer).uniqued.sorted().compactMap { MissingIPContact(of: $0, in: self) }
    let others = filter { problem in !problem.isAboutLostAdvertisements && !isConsequence(problem) }
    let distinct = contacts.filter { contact in !contacts.contains { $0.covers(contact) } }
    let losses = lostAdvertisements(besides: contacts)
    let silentNetworks = addresses.compactMap { losses.silentNetwork(of: $0, backups: backups($0.virtualRouter)) }
    let otherLosses = losses.filter { loss in
      let isKnownRouter = addresses.contains { $0.virtualRouter == loss.virtualRouter }
      return !isKnownRouter || !losses.silentLosses(in: loss.virtualRouter).contains { $0.subject == loss.subject }
    }
    return others + distinct.map(\.problem) + silentNetworks + otherLosses.mergedLosses
  }

  /// The nodes that report that they cannot send advertisements.
  var muteNodes: [String?] { filter { [.firewall, .notSent].contains($0.kind) }.map(\.node) }

  private func isConsequence(_ problem: Problem) -> Bool {
    // Keep only one copy, because a node reports a service without tasks once for each virtual router that tracks it.
    if problem.kind == .swarm { return problem != worstCopy(of: problem) }
    return contains { other in problem.kind.followsFrom(problem, other) }
  }

  private func worstCopy(of problem: Problem) -> Problem? {
    let copies = filter { $0.node == problem.node && $0.text == problem.text }
    return copies.first { $0.severity == .critical } ?? copies.first
  }

  /// The reports of lost advertisements that nothing else explains. A node that cannot send at all reports that itself.
  private func lostAdvertisements(besides contacts: [MissingIPContact]) -> [Problem] {
    let muteNodes = muteNodes
    // Skip virtual routers for which a node has already traced the loss to differing configurations.
    let explainedRouters = filter { $0.kind == .oneWay && $0.peer == nil }.compactMap(\.virtualRouter)
    return filter { loss in
      let isExplained = explainedRouters.contains { $0 == loss.virtualRouter }
      let lacksIP = contacts.contains { $0.holder == loss.peer && $0.standbys.contains(loss.subject ?? "") }
      return loss.isAboutLostAdvertisements && !muteNodes.contains(loss.peer) && !isExplained && !lacksIP
    }
  }

  /// The nodes that receive nothing from the holder on a virtual router's network, although another Backup does.
  func nodesWithoutNetwork(in router: String, backups: [String]) -> [String] {
    let losses: [Problem] = silentLosses(in: router)
    let ends: [String] = losses.receivers + losses.compactMap(\.peer)
    return backups.allSatisfy(ends.contains) ? [] : losses.receivers
  }

  private func silentLosses(in router: String?) -> [Problem] {
    filter { $0.kind == .silentNetwork && $0.virtualRouter == router }
  }

  /// One problem for the nodes that receive nothing from the holder on a virtual router's network; nil if there are none.
  private func silentNetwork(of address: AddressSummary, backups: [String]) -> Problem? {
    let router = address.virtualRouter
    let losses = silentLosses(in: router)
    guard !losses.isEmpty else { return nil }
    let receivers = losses.receivers
    var problem = Problem(
      .oneWay, virtualRouter: router, address: address.addresses.first, subject: receivers.inWords,
      "\(router): \(losses.lossInWords); ")
    let isHolderHeard: Bool = !nodesWithoutNetwork(in: router, backups: backups).isEmpty
    if isHolderHeard {
      problem.text += "the switch port of \(receivers.inWords) may lack the VLAN"
      problem.fix.advice = "check that before the address moves there"
    } else {
      // Nobody can tell whose port has failed. A drain cures the holder's, but causes an outage if it is the standby's.
      let suspect = receivers.count > 1 ? "a switch port on either side" : "either node's switch port"
      let holder = address.holders.count == 1 ? address.holders[0] : "the holder"
      problem.text += "\(suspect) may lack the VLAN"
      problem.fix.advice =
        "test \(address.title) from a client; only if clients get no answer, run `vipctl drain` on \(holder)"
    }
    return problem
  }

  /// These reports of lost advertisements as one problem, or as none if there are no reports.
  private var mergedLosses: [Problem] {
    guard let firstReceiver = receivers.first else { return [] }
    let advice = "`vipctl doctor` on \(firstReceiver) shows whether its firewall drops them"
    return [Problem(.oneWay, subject: receivers.inWords, lossInWords, advice: advice)]
  }

  /// The nodes that miss advertisements, in these reports of losses.
  private var receivers: [String] { compactMap(\.subject).uniqued.sorted() }

  private var lossInWords: String {
    let senders = compactMap(\.peer).uniqued.sorted()
    let verb = receivers.count == 1 ? "does" : "do"
    // If several nodes hold addresses, a node may be both a sender and a receiver. Naming the senders would then
    // suggest that it does not receive its own advertisements.
    let what =
      senders.contains(where: receivers.contains) ? "all advertisements" : "the advertisements of \(senders.inWords)"
    return "\(receivers.inWords) \(verb) not receive \(what)"
  }
}
