/// The durations of the channel between nodes, each with the reason for its value.
public enum PeerTiming {
  /// The time between two hellos to a member while nothing changes.
  public static let helloInterval = Duration.seconds(1)
  /// A hello may be sent this much early if the thread is awake anyway, because a separate wake-up costs more CPU time
  /// than the hello.
  public static let earliness = Duration.milliseconds(150)
  /// A member counts as alive for this long after it created its latest hello. That tolerates one lost hello followed
  /// by a late one.
  @inlinable public static var peerTimeout: Duration { .milliseconds(2500) }
  /// A fault of the channel is reported only after this time. Virtual machines stall for up to 3 s.
  public static let gracePeriod = Duration.seconds(5)
  /// How long a configuration change may take to reach all nodes. A removed node may hold addresses for this long,
  /// because it has not reloaded yet.
  public static let maxRollout = Duration.seconds(60)
  /// After a flood, the kernel's filter is stricter for this long.
  static let floodBackoff = Duration.seconds(1)
  /// The minimum time between two probes that are triggered by a member's envelopes. Each envelope arrives over both
  /// transports, and the second copy should not trigger another probe.
  static let minProbeInterval = Duration.milliseconds(5)
}
