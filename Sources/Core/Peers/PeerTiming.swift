// The durations of the channel between nodes, each with the reason for its value.

public enum PeerTiming {
  /// The time between two hellos to a member while nothing changes.
  public static let helloInterval = Duration.seconds(1)
  /// A hello may leave this much earlier if the thread is awake anyway: a wake-up of its own costs more than the hello.
  public static let earliness = Duration.milliseconds(150)
  /// A member is alive for this long after it made its latest hello. One hello may be lost, and the next one late.
  public static let peerTimeout = Duration.milliseconds(2500)
  /// A fault of the channel is reported only after this time. Virtual machines stall for up to 3 s.
  public static let gracePeriod = Duration.seconds(5)
  /// A node that the file no longer names may hold addresses for this long, until it has read the file too.
  public static let maxRollout = Duration.seconds(60)
  /// After a flood, the kernel's filter is stricter for this long.
  static let floodBackoff = Duration.seconds(1)
  /// The minimum time between two probes for a member that has just sent an envelope. Its copy on the other carrier
  /// follows at once.
  static let minProbeInterval = Duration.milliseconds(5)
}
