// Finds advertisements that are lost: hellos tell that a node advertises, but nothing arrives. `vipctl doctor` finds out where they
// are lost.

import NetworkTypes
import TextOutput
import VRRP

/// Two nodes between which advertisements are lost.
package struct OneWayLink: Sendable, Hashable {
  /// The node whose advertisements are lost.
  package var from: String
  /// The node that does not receive them.
  package var to: String
  package var cause: Cause

  package enum Cause: Sendable, Hashable {
    /// A firewall or the network drops them.
    case unknown
    /// The cluster file of this node does not name the other one.
    case file(of: String)
    /// The nodes' files have different VRIDs: that of the sender.
    case vrid(VRID)
  }
}

extension Node {
  /// All one-way links that this node knows of.
  package func oneWayLinks(of vrid: VRID, at now: Instant) -> [OneWayLink] {
    guard let router = router(vrid), router.core.state != .initialize, !router.isRemoved else { return [] }
    return members.flatMap { member -> [OneWayLink] in
      guard member.isCurrent(at: now) else { return [] }
      guard member.isNamed, let standing = member.standings[vrid] else {
        return member.isNamed || member.hasLeft ? [] : [OneWayLink(from: member.node, to: name, cause: .file(of: name))]
      }
      if !standing.report.namesReceiver {
        return [OneWayLink(from: name, to: member.node, cause: .file(of: member.node))]
      }
      var links: [OneWayLink] = []
      let isDeaf =
        standing.activeSince != nil && member.received.map { now - $0 > ChannelTimes.helloInterval * 3 } ?? true
      if router.isActive, standing.report.lacksAdvertisements || isDeaf {
        links.append(OneWayLink(from: name, to: member.node, cause: .unknown))
      }
      if router.lacksAdvertisements(of: member, at: now) {
        let theirs = standing.report.vrid
        links.append(OneWayLink(from: member.node, to: name, cause: theirs == vrid ? .unknown : .vrid(theirs)))
      }
      return links
    } + unheardLink(router)
  }

  /// This node has left the addresses to a holder that does not receive it.
  private func unheardLink(_ router: Router) -> [OneWayLink] {
    guard case .backup = router.core.state, let last = router.statistics.lastTransition,
      case .unheard(let other) = last.reason, router.core.activeRouter?.address == other.address
    else { return [] }
    return [OneWayLink(from: name, to: router.node(at: other.address), cause: .unknown)]
  }

  mutating func reportOneWayLinks(at now: Instant) {
    for index in routers.indices {
      let links = oneWayLinks(of: routers[index].vrid, at: now)
      guard links != routers[index].reportedLinks else { continue }
      let new = links.filter { !routers[index].reportedLinks.contains($0) }
      routers[index].reportedLinks = links
      for link in new {
        let text = messages(about: index, at: now).problem(link).sentence
        if link.cause == .file(of: name) {
          reportUnknownHost(text, .peer, about: index, at: now)
          continue
        }
        logOccasionally(text, at: now)
        publish(.peer, text, about: index)
      }
    }
  }
}

extension Router {
  /// Whether a member is Active according to its hellos, but its advertisements do not arrive.
  func lacksAdvertisements(of member: Member, at now: Instant) -> Bool {
    guard case .backup = core.state, vrrpFailure == nil, let standing = member.standings[vrid],
      let since = standing.activeSince
    else { return false }
    let patience = standing.report.interval.duration * 3
    guard now - since > patience + .milliseconds(500) else { return false }
    // Counted until its last hello: a host that dies sends neither.
    return lastAdvertisement(of: member).map { standing.time - $0 > patience } ?? true
  }

  /// When this node last received an advertisement of the member.
  private func lastAdvertisement(of member: Member) -> Instant? {
    senders.lazy.filter { belongs($0.address, to: member) }.compactMap(\.heard?.last).max()
  }

  private func belongs(_ address: IPAddress, to member: Member) -> Bool {
    core.configuration.peer(at: address)?.node == member.node || address == member.linkLocal
  }
}
