// The settings of a virtual router that are copied unchanged from the cluster file into each node's configuration. Both
// contain this type, so a new key needs only a property here, and an entry in `VirtualRouterKeys.swift`.

import VRRP

/// The plain settings of a virtual router. The initial values are the defaults of the cluster file. The status shows
/// every value that differs from its default, so no secret belongs here.
public struct VirtualRouterSettings: Sendable, Hashable {
  public var preemption = Preemption.standard
  public var version = VRRPVersion.v3
  public var transport = Transport.unicast
  public var checksum = ChecksumPreference.auto
  /// The lowest TTL or hop limit that is accepted (RX-1): 1–255.
  public var minimumHopLimit: UInt8 = 255
  /// Whether the kernel removes the addresses if vipd does not renew them.
  public var isLeased = true
  /// Whether clients' connections are kept in a planned move, and reset after a failure.
  public var keepsConnections = false
  /// Whether a node with a failed tracker does not participate, even if no other node can hold the addresses.
  public var releasesWhenUnhealthy = false

  public init() {}
}

/// Exposes the properties of ``settings`` directly, so that `configuration.transport` is short for
/// `configuration.settings.transport`.
@dynamicMemberLookup
public protocol HasVirtualRouterSettings {
  var settings: VirtualRouterSettings { get set }
}

extension HasVirtualRouterSettings {
  @inlinable @inline(__always)
  public subscript<Value>(dynamicMember property: WritableKeyPath<VirtualRouterSettings, Value>) -> Value {
    get { settings[keyPath: property] }
    set { settings[keyPath: property] = newValue }
  }
}

/// What a Backup does if the Active Router has a lower priority. RFC 9568 §6.1 (Preempt_Mode)
public enum Preemption: Sendable, Hashable {
  /// Preempt_Mode true.
  case immediate
  /// Preempt_Mode false. This never blocks a failover, because it protects only a holder that is healthy.
  case never
  /// Like `immediate`, but a healthy Active Router is replaced only when this node has been healthy for this time.
  case after(Duration)
  /// vipd's default: ten seconds, because a proxy that has just started may pass its health check before it has loaded its
  /// routes. See also ``rejoinDelay``.
  case standard

  /// The delay after a `swarm` check has recovered. Swarm replaces the tasks of a manager that has rejoined.
  public var rejoinDelay: Duration { self == .standard ? .seconds(30) : delay }

  /// Whether Preempt_Mode is false, always or for some time.
  public var protectsLowerPriority: Bool { self != .immediate }

  /// How long a node must be healthy before it takes over from a healthy one, after its start or a single failure.
  public var delay: Duration {
    switch self {
    case .immediate, .never: .zero
    case .after(let delay): delay
    case .standard: .seconds(10)
    }
  }
}

/// How advertisements reach the other nodes.
public enum Transport: Sendable, Hashable {
  /// One copy of each advertisement to every peer.
  case unicast
  /// To 224.0.0.18 and ff02::12.
  case multicast
}

/// The checksum of version 3 advertisements over IPv4. Implementations disagree, so both forms are accepted.
public enum ChecksumPreference: Sendable, Hashable {
  /// The form that the peer uses. Until its first advertisement arrives: with pseudo-header.
  case auto
  /// RFC 9568 §5.2.8: no pseudo-header.
  case rfc9568
  /// With an IPv4 pseudo-header, like keepalived, FRR, and most others.
  case pseudoHeader
}
