// One virtual router in one family, as this node sees it.

import NetworkTypes
import RouterTypes

/// Two nodes between which advertisements are lost in one direction.
public struct OneWayLinkStatus: Codable, Sendable, Hashable {
  /// The node whose advertisements are lost.
  public var from: String
  /// The node that does not receive them.
  public var to: String
  /// Why the advertisements are lost; nil if a firewall or the network drops them.
  public var cause: Cause? = nil

  public enum Cause: String, Codable, Sendable, Hashable {
    /// The receiver's cluster file does not name the other node.
    case file
    /// The nodes are configured with different VRIDs.
    case vrid
  }
}

/// The state and the counters of one virtual router in one address family.
public struct VirtualRouterStatus: Codable, Sendable, Hashable {
  public var name: String
  public var family: IPFamily
  public var vrid: Int
  /// The interface that VRRP uses; nil (null in JSON) if no interface has this node's address.
  @ExplicitNull public var interface: String?
  public var state: StateName
  /// Time in this state.
  @Seconds public var since: Duration
  /// The priority in the cluster file.
  public var priority: Int
  /// The priority after the trackers' adjustments, which is advertised.
  public var effectivePriority: Int
  /// One sentence: why this node is, or is not, Active.
  public var reason: String
  /// The holder, as far as this node knows; nil (null in JSON) if it knows none.
  @ExplicitNull public var activeRouter: HolderStatus?
  public var addresses: [VirtualAddressStatus]
  /// Number of state changes since the daemon started.
  public var transitions: Int
  public var advertisementsSent: Int
  public var advertisementsReceived: Int
  /// Number of discarded packets, by the receive check that failed.
  public var discarded: [String: Int]

  /// The adjustments between `priority` and `effectivePriority`.
  public var adjustments: [PriorityAdjustment] = []
  /// The time between advertisements: Advertisement_Interval in RFC 9568.
  @Seconds public var interval: Duration
  /// The VRRP version: 2 or 3.
  public var protocolVersion: Int
  /// Number of gratuitous ARPs or unsolicited neighbor advertisements sent.
  public var announcementsSent = 0
  /// How often another program removed addresses while this node held them.
  public var addressesLost = 0
  /// How often another router was Active at the same time as this node, which stayed Active.
  public var conflicts = 0
  /// Why this node is not fit to hold the addresses; nil if it is fit.
  public var problem: String?
  /// What `problem` means for clients; nil if there is no problem.
  public var impact: Impact?
  /// Set while `vipctl move` keeps the addresses on this node.
  @OmittedIfFalse public var isPinned: Bool = false
  /// Whether this host has no network for the virtual router.
  public var isCutOff: Bool?
  /// One-way links that this node has detected.
  public var oneWayLinks: [OneWayLinkStatus] = []
  /// The settings that differ from the defaults, as in the cluster file: `preempt: false`.
  public var settings: [String] = []
  /// The tracker that passes only on a database's primary; nil if the addresses follow none.
  public var primaryTracker: String?
  /// The successor that the holder has named; nil if there is none.
  public var successor: String?
  /// The names of the virtual router's trackers, including those that run only on other nodes; nil while a
  /// reload removes the virtual router.
  public var trackers: [String]?
  public var checks: CheckSummary
  /// What this node sees of the addresses from outside; nil without `verify`.
  public var reachability: Reachability?
  /// The nodes that hold the addresses, as the election knows them: usually one.
  public var holders: [String] = []

  enum CodingKeys: String, CodingKey {
    case name, family, vrid, interface, state, priority, reason, addresses, transitions, discarded, adjustments,
      conflicts, problem, impact, settings, successor, trackers, checks, reachability, holders
    // Other versions of vipctl read this key, so it differs from the property's name.
    case isPinned = "chosen"
    case isCutOff = "cut_off"
    case primaryTracker = "primary_tracker"
    case oneWayLinks = "one_way_links"
    case since = "since_seconds"
    case effectivePriority = "effective_priority"
    case activeRouter = "active_router"
    case advertisementsSent = "advertisements_sent"
    case advertisementsReceived = "advertisements_received"
    case interval = "interval_seconds"
    case protocolVersion = "protocol_version"
    case announcementsSent = "announcements_sent"
    case addressesLost = "addresses_lost"
  }
}

/// The Active Router of a virtual router.
public struct HolderStatus: Codable, Sendable, Hashable {
  /// The holder's name; nil (null in JSON) if no configured node has this address, which is only possible with
  /// multicast.
  @ExplicitNull public var node: String?
  /// The primary address, from which it sends advertisements.
  public var address: String
  public var priority: Int
}

public struct VirtualAddressStatus: Codable, Sendable, Hashable {
  /// The address with its prefix length: `10.0.10.39/24`.
  public var address: String
  /// Whether this host's kernel has the address now.
  public var installed: Bool
  /// The interface that has the address. VRRP may use another one.
  public var interface: String?
  /// A problem with the address, for example if it cannot be added.
  public var problem: String?
}

/// The current effect of one tracker on a priority.
public struct PriorityAdjustment: Codable, Sendable, Hashable {
  public var tracker: String
  /// What is added to the priority: −120 for a failed tracker of weight −120.
  public var amount: Int
}
