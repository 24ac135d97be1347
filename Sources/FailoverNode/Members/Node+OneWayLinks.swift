// Finds advertisements that are lost, and says where. Hellos tell that a node advertises; if its advertisements do not arrive, this
// node looks at the link layer for a moment, which shows whether they reach this host.

import NetworkTypes
import VRRP
import VRRPWire

/// Two nodes between which advertisements are lost.
package struct OneWayLink: Sendable, Hashable {
  /// The node whose advertisements are lost.
  package var from: String
  /// The node that does not receive them.
  package var to: String
  package var cause: Cause

  package enum Cause: Sendable, Hashable {
    /// This node is not the receiver, or has not looked yet.
    case unknown
    /// They do not reach the receiver's host.
    case network
    /// They reach the receiver's host, whose kernel drops them: a firewall, or rp_filter.
    case firewall
    /// The cluster file of this node does not name the other one.
    case file(of: String)
    /// The nodes' files have different VRIDs: that of the sender.
    case vrid(VRID)
  }
}

/// Looks at VRRP packets at the link layer for a moment.
struct Tap: Sendable {
  /// Nil if it is off.
  var end: Instant?
  var begin: Instant?
  /// When the last look began that has ended.
  var last: Instant?

  /// Time until the next look at the same loss. Meanwhile the kernel filters every IP packet of the host.
  static let pause = Duration.seconds(60)
}

extension Node {
  /// All one-way links that this node knows of.
  package func oneWayLinks(of vrid: VRID, at now: Instant) -> [OneWayLink] {
    guard let router = router(vrid), router.core.state != .initialize, !router.isRemoved else { return [] }
    return members.flatMap { member -> [OneWayLink] in
      guard member.isHeard(at: now) else { return [] }
      guard member.isNamed, let standing = member.standings[vrid] else {
        return member.isNamed || member.hasLeft ? [] : [OneWayLink(from: member.node, to: name, cause: .file(of: name))]
      }
      if !standing.report.namesReceiver {
        return [OneWayLink(from: name, to: member.node, cause: .file(of: member.node))]
      }
      var links: [OneWayLink] = []
      let isDeaf = standing.activeSince != nil && member.received.map { now - $0 > member.helloInterval * 3 } ?? true
      if router.isActive, standing.report.lacksAdvertisements || isDeaf {
        links.append(OneWayLink(from: name, to: member.node, cause: .unknown))
      }
      if router.lacksAdvertisements(of: member, at: now) {
        links.append(OneWayLink(from: member.node, to: name, cause: router.cause(of: standing, member, tap)))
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
      if links.contains(where: { $0.to == name && needsTap($0.cause, at: now) }) { openTap(at: now) }
      // A loss that this node is looking at is reported when its cause is known.
      guard links != routers[index].reportedLinks, !links.contains(where: { $0.to == name && $0.cause == .unknown })
      else { continue }
      let new = links.filter { !routers[index].reportedLinks.contains($0) }
      routers[index].reportedLinks = links
      for link in new {
        let text = messages(about: index, at: now).text(for: link)
        if link.cause == .file(of: name) {
          reportUnknownHost(text, .peer, about: index, at: now)
          continue
        }
        logOccasionally(text, at: now)
        publish(.peer, text, about: index)
      }
    }
  }

  // MARK: The link layer

  private func needsTap(_ cause: OneWayLink.Cause, at now: Instant) -> Bool {
    cause == .unknown || cause == .network && tap.last.map { now - $0 >= Tap.pause } ?? true
  }

  private mutating func openTap(at now: Instant) {
    guard tap.end == nil else { return }
    let longest = routers.indices.map { routers[$0].core.configuration.interval.duration }.max() ?? .zero
    tap.begin = now
    tap.end = now + max(longest * 2, .seconds(1))
    output.append(.tap(true))
  }

  mutating func endTap(at now: Instant) {
    guard tap.end.takeIfDue(at: now) else { return }
    tap.last = tap.begin
    output.append(.tap(false))
  }

  /// A packet has reached this host. If vipd would accept it, it should also arrive on the usual way.
  mutating func noteArrival(_ datagram: ReceivedDatagram, at now: Instant) {
    guard tap.end != nil, let index = try? check(datagram, at: now).index else { return }
    routers[index].arrivals[datagram.source] = now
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

  fileprivate func cause(of standing: Member.Standing, _ member: Member, _ tap: Tap) -> OneWayLink.Cause {
    if standing.report.vrid != vrid { return .vrid(standing.report.vrid) }
    // Earlier advertisements reached this host and vipd.
    let loss = [lastAdvertisement(of: member).map { $0 + standing.report.interval.duration }, standing.activeSince]
      .compactMap(\.self).max()
    guard let loss else { return .unknown }
    if arrivals.contains(where: { belongs($0.key, to: member) && $0.value > loss }) { return .firewall }
    return tap.last.map { $0 > loss } ?? false ? .network : .unknown
  }
}
