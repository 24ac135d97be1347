/// One difference from the plain set-up, which has two nodes on one IPv4 network, the service on each host, and no check.
enum Feature: String, CaseIterable, Sendable {
  case threeNodes = "three"
  case script
  case unit
  case notifyLog = "notify-log"
  case notifyRestart = "notify-restart"
  case twoNetworks = "two-networks"
  case isolated
  case dualStack = "dual-stack"
  case nat
  case gateway
  case noPreempt = "no-preempt"
  case webProxy = "web-proxy"
  case keepalivedFirst = "keepalived-first"
  case keepalivedSecond = "keepalived-second"
  case vrrpOnly = "vrrp-only"
  case demotion

  /// The features by dimension. A set-up has at most one feature of each dimension.
  static let dimensions: [[Feature]] = [
    [.threeNodes], [.script, .unit], [.notifyLog, .notifyRestart], [.twoNetworks], [.isolated], [.dualStack],
    [.nat, .gateway], [.noPreempt], [.webProxy], [.keepalivedFirst, .keepalivedSecond], [.vrrpOnly], [.demotion],
  ]

  var meaning: String {
    switch self {
    case .threeNodes: "three nodes"
    case .script: "a script checks the service every second"
    case .unit: "the service is a unit that runs only on the holder"
    case .notifyLog: "a notify script logs each change of role"
    case .notifyRestart: "a notify script restarts the service on each new holder"
    case .twoNetworks: "VRRP runs on a private network, and the address is on a public one"
    case .isolated: "the nodes' public ports reach the clients, but not each other"
    case .dualStack: "an IPv4 and an IPv6 address, each with half of the clients"
    case .nat: "the service is behind a published port, as in Docker"
    case .gateway: "the nodes are the clients' NAT gateway, and the service is beyond them"
    case .noPreempt: "`preempt: false`, and keepalived's `nopreempt`"
    case .webProxy: "the interval is 300 ms, and vipd has `connections: keep`"
    case .keepalivedFirst: "in vipd's cluster, the first node runs keepalived"
    case .keepalivedSecond: "in vipd's cluster, the second node runs keepalived"
    case .vrrpOnly: "between the nodes, the switch passes only VRRP, ARP, and ICMPv6"
    case .demotion: "vipd's `verify` has `failover: true`"
    }
  }
}

/// How a cluster is built, in terms that both daemons can express.
struct Setup: Hashable, Sendable {
  var features: Set<Feature>

  func has(_ feature: Feature) -> Bool { features.contains(feature) }

  /// `three+script`, or `plain`.
  var name: String {
    features.isEmpty ? "plain" : Feature.allCases.filter(has).map(\.rawValue).joined(separator: "+")
  }

  /// The nodes are n1, n2, and n3, in order of preference.
  var nodeNumbers: ClosedRange<Int> { has(.threeNodes) ? 1...3 : 1...2 }
  var nodes: [String] { nodeNumbers.map { "n\($0)" } }

  var hasCheck: Bool { has(.script) || has(.unit) }

  /// A gateway has no service on the virtual address, and an isolated standby cannot reach it.
  var canVerify: Bool { !has(.gateway) && !has(.isolated) }

  /// Why no such cluster can be built; nil if it can.
  var contradiction: String? {
    for dimension in Feature.dimensions where dimension.count(where: has) > 1 {
      return "\(dimension.map(\.rawValue).joined(separator: " and ")) exclude each other"
    }
    if has(.gateway), has(.unit) { return "a service beyond a gateway cannot be a unit on the nodes" }
    if has(.notifyRestart), has(.gateway) || has(.unit) { return "notify-restart needs a service on every node" }
    if has(.isolated), !has(.twoNetworks) { return "isolated needs two-networks" }
    if has(.demotion), !has(.threeNodes) || !canVerify {
      return "demotion needs three, and neither gateway nor isolated"
    }
    return nil
  }

  /// With `nopreempt`, a weight would never cause a failover.
  var allowsWeight: Bool { hasCheck && !has(.noPreempt) }

  /// What a node runs in a contender's cluster.
  func contender(on node: String, inClusterOf contender: Contender) -> Contender {
    let isForeign = node == "n1" && has(.keepalivedFirst) || node == "n2" && has(.keepalivedSecond)
    guard contender == .vipd, isForeign else { return contender }
    // vipd's check has a weight, so its peer must not have `preempt_delay`.
    return allowsWeight ? .weightedKeepalived : .keepalived
  }
}

/// What is compared.
enum Contender: String, Sendable {
  case vipd
  /// Leaves a failed service at once, but drops the address if the check fails on all nodes.
  case keepalived
  /// Keeps the address then, but needs three intervals to leave a failed service.
  case weightedKeepalived = "weighted-keepalived"
}

/// How keepalived is configured.
enum Tuning: String, Sendable, Codable {
  /// With vipd's interval and tolerance, and with the options that repair its known weaknesses.
  case expert
  /// For reloads. Where keepalived cannot set its real-time limit again after one, the kernel kills it.
  case expertWithoutRealTime
  case defaults
}
