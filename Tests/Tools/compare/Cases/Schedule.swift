// Where a fault happens and for how long, and which of these combinations make sense.

import Testbed

/// The nodes that a fault hits. Except in a drill, a fault stays on its node when the address moves.
enum Place: String, CaseIterable, Sendable {
  /// n1
  case holder
  /// n2
  case standby
  case all

  func includes(_ node: String) -> Bool {
    switch self {
    case .holder: node == "n1"
    case .standby: node == "n2"
    case .all: true
    }
  }
}

enum Length: String, CaseIterable, Sendable {
  case moment
  /// As long as the reload of a firewall takes.
  case oneSecond = "1s"
  case twoSeconds = "2s"
  case fiveSeconds = "5s"
  case forGood = "for-good"
  /// For 2 s of every 3 s, eight times.
  case repeated
  /// The fault follows the address, as when an admin tests failover several times in a row.
  case drill

  /// When the fault begins and ends, counted from its first beginning. The end is nil if there is none.
  /// A drill has no fixed times.
  var periods: [(begin: Duration, end: Duration?)] {
    switch self {
    case .moment: [(.zero, .milliseconds(300))]
    case .oneSecond: [(.zero, .seconds(1))]
    case .twoSeconds: [(.zero, .seconds(2))]
    case .fiveSeconds: [(.zero, .seconds(5))]
    case .forGood: [(.zero, nil)]
    case .repeated: (0..<8).map { round in (.seconds(3 * round), .seconds(3 * round + 2)) }
    case .drill: []
    }
  }
}

extension Fault {
  /// An event that is over at once has no length of its own, but may be repeated.
  var lengths: [Length] {
    switch self {
    case .start, .rejectedReload: [.moment]
    case .restart, .reload, .helperKill: [.moment, .repeated]
    case .drain: [.fiveSeconds, .forGood]
    case .nothing: [.forGood]
    default: Length.allCases
    }
  }

  /// Why this cannot happen in a set-up; nil if it can.
  func obstacle(in setup: Setup) -> String? {
    switch self {
    case .privateLinkDown: setup.has(.twoNetworks) ? nil : "needs two-networks"
    case .ipv6Loss: setup.has(.dualStack) ? nil : "needs dual-stack"
    case .unitFailure: setup.has(.unit) ? nil : "needs unit"
    case .backendFailure, .backendStall: setup.has(.script) ? nil : "needs script"
    case .helperKill, .helperStall, .rejectedReload: setup.hasCheck ? nil : "needs script or unit"
    case .serviceCrash, .serviceStall, .userlandStall: setup.has(.gateway) ? "needs a service on the nodes" : nil
    default: nil
    }
  }
}
