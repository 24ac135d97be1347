// Three nodes for the tests of the protocol and of a node: `low`, `we`, and `high`. The names give the order of their primary
// IPv4 addresses, which decide ties.

import NetworkTypes
import RouterTypes
import VRRP

/// The node whose virtual router is tested.
public let we = "we"

/// Primary addresses. In IPv6, `low` and `high` have the opposite order. If the code compares the wrong family, a tie has the
/// wrong winner.
public let primaryAddresses: [String: [IPFamily: IPAddress]] = [
  "low": [.ipv4: ip("10.0.0.1"), .ipv6: ip("fd00::3")],
  we: [.ipv4: ip("10.0.0.2"), .ipv6: ip("fd00::2")],
  "high": [.ipv4: ip("10.0.0.3"), .ipv6: ip("fd00::1")],
]

public func primaryAddress(of node: String, _ family: IPFamily) -> IPAddress {
  guard let address = primaryAddresses[node]?[family] else { fatalError("fixture: \(node) has no \(family) address") }
  return address
}

public func ip(_ text: String) -> IPAddress {
  guard let address = IPAddress(text) else { fatalError("fixture: \(text) is not an IP address") }
  return address
}

public func virtual(_ text: String, on interface: String? = nil) -> VirtualAddress {
  guard let address = InterfaceAddress(text) else {
    fatalError("fixture: \(text) is not an address with a prefix length")
  }
  return VirtualAddress(address, interface: interface)
}

public func vrid(_ value: UInt8) -> VRID {
  guard let vrid = VRID(rawValue: value) else { fatalError("fixture: \(value) is not a VRID") }
  return vrid
}

public func priority(_ value: UInt8) -> Priority {
  guard let priority = Priority(rawValue: value) else { fatalError("fixture: \(value) is not a priority") }
  return priority
}

public func every(_ centiseconds: Int) -> AdvertisementInterval {
  guard let interval = AdvertisementInterval(centiseconds: centiseconds) else {
    fatalError("fixture: \(centiseconds) is not an interval")
  }
  return interval
}

/// The virtual router of `we`. Defaults: priority 100, interval 1 s, 10.0.0.39.
public func configuration(
  name: String = "ingress", vrid: VRID = vrid(12), priority own: UInt8 = 100, every interval: Int = 100,
  preempt: Preemption = .immediate, families: [IPFamily] = [.ipv4], addresses: [String]? = nil,
  healthy: [String: UInt8] = [:], trackers: [TrackerWeight] = [], transport: Transport = .unicast,
  isLeased: Bool = false
) -> VirtualRouterConfiguration {
  let addresses = (addresses ?? ["10.0.0.39/24", "fe80::39/64", "fd00::39/64"]).map { virtual($0) }
  var settings = VirtualRouterSettings()
  settings.preemption = preempt
  settings.transport = transport
  settings.isLeased = isLeased
  settings.keepsConnections = true
  return VirtualRouterConfiguration(
    name: name, vrid: vrid, settings: settings, priority: priority(own), interval: every(interval),
    families: families.map { family in
      FamilyConfiguration(
        localAddress: primaryAddress(of: we, family),
        peers: ["low", "high"].map {
          Peer(node: $0, address: primaryAddress(of: $0, family), healthyPriority: healthy[$0].map { priority($0) })
        },
        addresses: addresses.filter { $0.address.family == family })
    },
    trackers: trackers)
}

/// An advertisement that a peer sends to `we`.
public func advertisement(
  _ fieldValue: UInt8, from node: String = "high", over family: IPFamily = .ipv4, every interval: Int = 100,
  vrid: VRID = vrid(12)
) -> ReceivedAdvertisement {
  ReceivedAdvertisement(
    Advertisement(
      vrid: vrid, priority: AdvertisedPriority(fieldValue: fieldValue), interval: every(interval),
      addresses: family == .ipv4 ? [ip("10.0.0.39")] : [ip("fe80::39"), ip("fd00::39")]),
    source: primaryAddress(of: node, family), destination: primaryAddress(of: we, family))
}

/// A point in time, from the time since the host booted.
public func at(_ time: Duration) -> Instant { Instant(sinceBoot: time) }
