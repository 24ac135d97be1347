// How a cluster is built, in terms that both daemons can express.

/// One difference from the plain set-up, which has two nodes on one IPv4 network, the service on each host, and no check.
enum Feature: String, CaseIterable, Sendable {
  case threeNodes = "three"
  case script
  case unit
  case twoNetworks = "two-networks"
  case dualStack = "dual-stack"
  case nat
  case gateway
  case noPreempt = "no-preempt"
  case webProxy = "web-proxy"
  case keepalivedFirst = "keepalived-first"
  case keepalivedSecond = "keepalived-second"
  case vrrpOnly = "vrrp-only"

  /// The features by dimension. A set-up has at most one feature of each dimension.
  static let dimensions: [[Feature]] = [
    [.threeNodes], [.script, .unit], [.twoNetworks], [.dualStack], [.nat, .gateway], [.noPreempt], [.webProxy],
    [.keepalivedFirst, .keepalivedSecond], [.vrrpOnly],
  ]

  var meaning: String {
    switch self {
    case .threeNodes: "three nodes"
    case .script: "a script checks the service every second"
    case .unit: "the service is a unit that runs only on the holder"
    case .twoNetworks: "VRRP runs on a private network, and the address is on a public one"
    case .dualStack: "an IPv4 and an IPv6 address, each with half of the clients"
    case .nat: "the service is behind a published port, as in Docker"
    case .gateway: "the nodes are the clients' NAT gateway, and the service is beyond them"
    case .noPreempt: "`preempt: false`, and keepalived's `nopreempt`"
    case .webProxy: "vipd has `interval: 300ms` and `connections: keep`"
    case .keepalivedFirst: "in vipd's cluster, the first node runs keepalived"
    case .keepalivedSecond: "in vipd's cluster, the second node runs keepalived"
    case .vrrpOnly: "between the nodes, the switch passes only VRRP, ARP, and ICMPv6"
    }
  }
}

struct Setup: Hashable, Sendable {
  var features: Set<Feature>

  func has(_ feature: Feature) -> Bool { features.contains(feature) }

  /// `three+script`, or `plain`.
  var name: String {
    features.isEmpty ? "plain" : Feature.allCases.filter(has).map(\.rawValue).joined(separator: "+")
  }

  /// The nodes are n1, n2, and n3, in order of preference.
  var nodeNumbers: ClosedRange<Int> { has(.threeNodes) ? 1...3 : 1...2 }

  /// Why no such cluster can be built; nil if it can.
  var contradiction: String? {
    for dimension in Feature.dimensions where dimension.count(where: has) > 1 {
      return "\(dimension.map(\.rawValue).joined(separator: " and ")) exclude each other"
    }
    if has(.gateway), has(.unit) { return "a service beyond a gateway cannot be a unit on the nodes" }
    return nil
  }

  /// The daemon that a node runs in a contender's cluster.
  func daemon(onNode number: Int, for contender: Contender) -> Contender {
    if number == 1, has(.keepalivedFirst) { return .keepalived }
    if number == 2, has(.keepalivedSecond) { return .keepalived }
    return contender
  }
}

/// The daemons that are compared. The raw value is also the name of a daemon's process.
enum Contender: String, Sendable {
  case vipd
  case keepalived
}
