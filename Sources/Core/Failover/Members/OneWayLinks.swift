// Detects one-way links: a node's hellos say that it is the holder, but another node does not receive its
// advertisements. `vipctl doctor` finds out where they are lost.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Two nodes between which advertisements are lost.
public struct OneWayLink: Sendable, Hashable {
  /// The node whose advertisements are lost.
  public var from: String
  /// The node that does not receive them.
  public var to: String
  public var cause: Cause

  public enum Cause: Sendable, Hashable {
    /// A firewall or the network drops the advertisements.
    case unknown
    /// The hellos do not pass the virtual router's network either, but only another one. A switch port may lack the VLAN.
    case network
    /// The configuration of the named node does not list the other node.
    case configuration(of: String)
    /// The two nodes are configured with different VRIDs. The value is the sender's.
    case vrid(VRID)
  }
}

extension RouterController {
  /// All one-way links that this node knows of.
  public func oneWayLinks(among all: Members, at now: Instant) -> [OneWayLink] {
    guard role != .initialize, !isRemoved else { return [] }
    var links = all.nodes(missingFrom: inputs.configuration, at: now).map { node in
      OneWayLink(from: node, to: nodeName, cause: .configuration(of: nodeName))
    }
    let nodesWithOtherKeys = all.nodesWithKeyMismatch(at: now)
    for member in members.states
    where member.isConfigured && member.isAlive(at: now) && member.report.fitness.participates {
      // Skip a member with a different cluster key. It cannot confirm this node's hellos, and the mismatch is reported
      // separately.
      if nodesWithOtherKeys.contains(member.node) { continue }
      guard member.report.namesReceiver else {
        links.append(OneWayLink(from: nodeName, to: member.node, cause: .configuration(of: member.node)))
        continue
      }
      let missesThisHolder = isActive && member.report.lacksAdvertisements
      let isHolderThatMissesThisNode = member.isActive && isUnheard(by: member)
      if missesThisHolder || isHolderThatMissesThisNode {
        links.append(OneWayLink(from: nodeName, to: member.node, cause: causeOfLoss(with: member, among: all, at: now)))
      }
      if lacksAdvertisements(of: member, at: now) {
        let cause =
          member.report.vrid == vrid ? causeOfLoss(with: member, among: all, at: now) : .vrid(member.report.vrid)
        links.append(OneWayLink(from: member.node, to: nodeName, cause: cause))
      }
    }
    return links
  }

  private func causeOfLoss(with member: MemberState, among all: Members, at now: Instant) -> OneWayLink.Cause {
    let isNetworkSilent = all.contains { $0.node == member.node && inputs.isHeardOnlyOnOtherNetworks($0, at: now) }
    return isNetworkSilent ? .network : .unknown
  }

  /// Whether a member is Active according to its hellos, but its advertisements do not arrive.
  func lacksAdvertisements(of member: MemberState, at now: Instant) -> Bool {
    guard role == .backup, member.isActive, member.isConfigured, binding.vrrpFailure == nil else { return false }
    let maxSilence = member.report.interval.duration * 3
    let margin = Duration.milliseconds(500)
    guard now - member.roleSince > maxSilence + margin else { return false }
    let last = advertiser.senders.filter { node(at: $0.address) == member.node }.compactMap(\.heard?.last).max()
    guard let last else { return true }
    // Measure the silence up to the member's last hello, not up to now. Otherwise a host that has just died would look
    // like a one-way link.
    return member.time - last > maxSilence
  }

  /// A member that would take over from this node after each failback, because it receives other nodes' packets, but
  /// not this node's.
  public func memberThatMissesThisNode(at now: Instant) -> String? {
    roleHistory.memberThatMissesThisNode(among: members, at: now)
  }

  /// Whether a member does not receive this node's hellos.
  public func isUnheard(by member: MemberState) -> Bool { roleHistory.isUnheard(by: member) }
}

/// Logs each one-way link once. A loss of packets is logged only if it outlasts the next hello, because any
/// link can look one-way right after a stall.
struct LinkReports: Sendable {
  /// When each link is due to be logged; nil if it has been logged.
  private var due: [OneWayLink: Instant?] = [:]

  mutating func report(
    _ links: [OneWayLink], of configuration: VirtualRouterConfiguration, on node: String, _ outbox: inout Outbox,
    at now: Instant
  ) {
    guard !links.isEmpty || !due.isEmpty else { return }
    due = due.filter { link, _ in links.contains(link) }
    for link in links {
      let isPacketLoss = [.unknown, .network].contains(link.cause)
      var time = due[link] ?? (isPacketLoss ? now + Timing.nextHelloWait : now)
      let isDue = time.takeIfDue(at: now)
      // `.some` keeps the entry even if `time` is nil, so that the link is not logged again.
      due[link] = .some(time)
      guard isDue else { continue }
      let text = MessageFormatter(configuration: configuration, now: now).problem(link).sentence
      guard link.cause != .configuration(of: node) else {
        outbox.report(.warning, text, .peer, from: nil, about: configuration.name, at: now)
        continue
      }
      outbox.logOccasionally(text, at: now)
      outbox.publish(.peer, text, about: configuration.name)
    }
  }
}
