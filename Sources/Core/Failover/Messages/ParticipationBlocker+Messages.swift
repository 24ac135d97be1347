// The messages that tell an admin why a node does not take part in an election.

import ProblemTypes
import RouterTypes

extension ParticipationBlocker {
  /// The blocker in words, with advice if there is any.
  public var sentence: String { problem.sentence }

  public var problem: Problem {
    switch self {
    case .addressNotHeld(let address), .addressNotOn(_, let address):
      Problem(.nodeAddress, address: "\(address)", situation)
    case .firewall: Problem(.firewall, subject: Problem.allPackets, situation, advice: advice)
    default: Problem(.blocked, situation, advice: advice)
    }
  }

  private var advice: String? {
    switch self {
    case .firewall: "`vipctl doctor` there"
    case .addressOnLoopback: "use its address on the network"
    case .peersElsewhere: "use addresses of one network, or set 'minimum_ttl'"
    case .linkLocalMissing(let name): "see net.ipv6.conf.\(name).disable_ipv6 and addr_gen_mode"
    default: nil
    }
  }

  private var situation: String {
    switch self {
    case .stopped: "vipd is stopping"
    case .drained(isForced: true): "drained by an admin: it holds no address (until `vipctl resume`)"
    case .drained(isForced: false):
      "drained: it holds the addresses only if no other node does, and replaces no unhealthy holder (until `vipctl resume`)"
    case .reconfigured: "the cluster file changed"
    case .removed: "this virtual router, or this node in it, was removed from the configuration"
    case .interfaceMissing(let name): "there is no interface \(name)"
    case .interfaceDown(let name): "interface \(name) is down or has no carrier"
    case .interfaceReplaced(let name): "the interface was replaced (now \(name))"
    case .addressNotOn(let interface, let address):
      "interface \(interface) does not hold this node's address \(address)"
    case .addressNotHeld(let address): "no interface holds this node's address \(address)"
    case .addressOnLoopback(let interface, let address):
      "this node's address \(address) is on \(interface), where VRRP reaches no other node"
    case .peersElsewhere(let own):
      "no other node is in the network of this one's address \(own), and VRRP does not cross routers"
    case .linkLocalMissing(let name):
      "\(name) has no usable link-local IPv6 address, which multicast needs"
    case .groupJoinFailed(let cause): "cannot receive advertisements: \(cause)"
    case .networkMissing(let address): "no interface of this host is in the network of \(address)"
    case .networkFailed(let cause): "\(cause), so it holds the addresses only if no other node can"
    case .addressesRefused(let cause): cause
    case .leaseNotRenewed: "vipd's address thread is hung, so no lease is renewed"
    case .firewall:
      "this host's firewall refuses all of vipd's IP packets, so it leaves the addresses to another node"
    case .trackerDown(let tracker): "tracker \(tracker) is down, and its weight is 0: this node does not participate"
    case .notPrimary(let tracker): "not the primary, according to \(tracker)"
    case .unhealthy(let tracker):
      "tracker \(tracker) is down, and an unhealthy node holds no address (when_all_fail: release)"
    case .trackerUnchecked(let tracker):
      "tracker \(tracker) was not checked yet, and this node participates only if it is up"
    }
  }
}
