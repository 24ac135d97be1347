// What another node in the cluster file says about a virtual router. `Failover` has checked that the node itself said it, and when.

import NetworkTypes

/// A node's part in a virtual router.
public enum MemberRole: Sendable, Hashable {
  case backup(Priority)
  /// Priority 0: it holds the addresses until another node takes over.
  case active(AdvertisedPriority)
}

public struct MemberReport: Sendable, Hashable {
  /// The member's primary address.
  public var address: IPAddress
  public var role: MemberRole
  /// The priority that it has while all trackers are up.
  public var healthyPriority: Priority
  public var interval: AdvertisementInterval
  /// When it last advertised.
  public var advertised: Instant
  /// When it said this, or somewhat earlier.
  public var time: Instant
  /// When this node sent the latest hello that it had received by then; nil if there was none.
  public var received: Instant?
  /// Whether its cluster file names this node.
  public var namesThisNode: Bool
  /// Whether it wins at equal priority. Default: its address decides, as with advertisements.
  public var winsTies: Bool?
  /// Whether it asks this node if it may take over.
  public var isRequest: Bool
  /// Whether it lets this node take over.
  public var isConsent: Bool

  public init(
    address: IPAddress, role: MemberRole, healthyPriority: Priority, interval: AdvertisementInterval,
    advertised: Instant, time: Instant, received: Instant?, namesThisNode: Bool = true, winsTies: Bool? = nil,
    isRequest: Bool = false,
    isConsent: Bool = false
  ) {
    self.address = address
    self.role = role
    self.healthyPriority = healthyPriority
    self.interval = interval
    self.advertised = advertised
    self.time = time
    self.received = received
    self.namesThisNode = namesThisNode
    self.winsTies = winsTies
    self.isRequest = isRequest
    self.isConsent = isConsent
  }
}
