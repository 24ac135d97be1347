// The events that happen to a simulated cluster from outside: faults, repairs, and commands of an admin.

import NetworkTypes
import RouterTypes
import VRRP

/// Naming a host that does not exist is a programming error and traps.
public enum ExternalEvent: Sendable, Hashable {
  /// Powers the host on and starts vipd, unless they run already. vipd gets the trackers' results a moment later.
  case start(String)
  /// Powers the host on and starts a plain VRRP router, such as keepalived, in place of vipd, which must not be running.
  /// It reacts only to `stop`, `crash`, and `tracker`.
  case startPlain(String)
  /// The host loses power, and with it all its addresses.
  case crash(String)
  /// vipd gets SIGTERM.
  case stop(String)
  /// An admin drains the node.
  case drain(String, isForced: Bool)
  /// On the first node, an admin moves all addresses to the second one.
  case move(String, to: String)
  /// An admin ends the drain, or the move to this node.
  case resume(String)
  /// An admin runs `vipctl resume --force`.
  case overrule(String)
  /// The process, or the whole virtual machine, is paused. Addresses stay until their lease ends, and datagrams are queued.
  case freeze(String)
  /// vipd gets SIGKILL. The host keeps the addresses until their lease ends.
  case kill(String)
  case thaw(String)
  /// For this time, the node handles no deadlines, but still handles what arrives.
  case stall(String, Duration)
  /// The thread that changes addresses hangs from now on, or continues. The rest of vipd runs.
  case hang(String, isHanging: Bool)
  /// The host loses carrier on the network that VRRP uses, and its kernel reports that.
  case linkDown(String)
  case linkUp(String)
  /// The host's interface gets another hardware address, as a bridge does when its first port changes.
  case newHardwareAddress(String)
  /// Another program removes vipd's addresses from the host.
  case flush(String)
  /// An admin adds the virtual addresses that the host does not have, or removes them again.
  case manual(String, isThere: Bool)
  case tracker(String, on: String, isUp: Bool)
  /// The next runs of a ``PolledCheck`` fail, and the later ones pass.
  case fail(String, on: String, runs: Int)
  /// vipd gets SIGHUP, and reads a file with this content.
  case reload(String, [VirtualRouterConfiguration])
  /// All packets in this direction are lost; with a family, only those of that family. The link keeps its carrier.
  case cut(from: String, to: String, IPFamily?)
  /// A firewall drops VRRP in this direction, and nothing else.
  case block(from: String, to: String)
  /// The host's own firewall drops all IP packets from now on, or no longer. Other frames pass.
  case firewall(String, isUp: Bool)
  /// The service's port accepts connections from other hosts, or no longer. The host's own checks are not affected.
  case port(String, isOpen: Bool)
  /// The host gets a default route on each of its networks, or loses them. It begins without one, and a boot changes nothing.
  case route(String, isThere: Bool)
  /// The host's switch port drops its packets from the virtual addresses from now on, or no longer.
  case spoofingFilter(String, isUp: Bool)
  /// Only hosts in the same group can reach each other. A host that is in no group can reach all others.
  case partition([[String]])
  /// For this time, all frames from and to a host wait in a queue. Nil: those of all hosts, because the switch stands still.
  case delay(String?, Duration)
  /// Ends all partitions, cuts, and blocks.
  case heal
  /// Sets the quality of all links.
  case quality(LinkQuality)
  /// Sets the quality of one direction of one link.
  case linkQuality(LinkQuality, from: String, to: String)
  /// An unknown host answers for the virtual addresses from now on, or stops that.
  case unknownHost(isThere: Bool)
  /// An attacker on the network sends this number of packets at random times.
  case attack(packets: Int, within: Duration)
  /// The same event on the network with this interface name. Otherwise, links and attackers are on the network that VRRP uses, and
  /// everything else concerns all networks.
  indirect case on(network: String, ExternalEvent)
}
