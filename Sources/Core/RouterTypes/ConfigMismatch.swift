// Differences between this node's configuration and a peer's, found in its advertisements. Such advertisements are
// valid, but the admin should know of the mismatch: both nodes should have the same file.
//
// IDs such as RX-9 name the rules in Protocol.md.

import NetworkTypes
import VRRP

/// A setting in which another router's configuration of the same virtual router differs from this node's.
public enum ConfigMismatch: Sendable, Hashable {
  /// Version 3: the other router's Advertisement_Interval. Backups adopt it (FSM-6), so the failover time changes when
  /// another node takes over.
  case interval(AdvertisementInterval)
  /// Virtual addresses that only one of the routers has: the other one does not take them over. Sorted.
  case addresses(missingThere: [IPAddress], missingHere: [IPAddress])
  /// The sender uses the same VRID over multicast, but is not a configured peer.
  case anotherCluster(usesAddresses: Bool)
  /// This node is the address owner, but another router is Active, with this priority. RFC 9568 erratum 8298
  case activeDespiteOwner(Priority)
  /// Both routers claim to be the address owner.
  case secondOwner
}

extension VirtualRouterConfiguration {
  /// The differences between this configuration and that of an advertisement's sender. The advertisement must have
  /// passed every receive check.
  public func mismatches(with theirs: Advertisement) -> [ConfigMismatch] {
    var found: [ConfigMismatch] = []
    if theirs.interval != interval { found.append(.interval(theirs.interval)) }
    // Compare the addresses as sets, because routers may list them in different orders (RX-9).
    let ours = theirs.addresses.first.flatMap { family($0.family) }
    let here = Set(ours?.addresses.map(\.ip) ?? [])
    let there = Set(theirs.addresses)
    if here != there {
      found.append(
        .addresses(missingThere: here.subtracting(there).sorted(), missingHere: there.subtracting(here).sorted()))
    }
    if priority == .addressOwner, case .contending(let contending) = theirs.priority {
      found.append(contending == .addressOwner ? .secondOwner : .activeDespiteOwner(contending))
    }
    return found
  }
}
