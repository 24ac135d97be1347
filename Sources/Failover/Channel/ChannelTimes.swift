// The durations of the channel between nodes, each with the reason for its value.

package enum ChannelTimes {
  /// Between two hellos to a member while nothing changes.
  static let helloInterval = Duration.seconds(1)
  /// A hello may leave this much earlier if the thread is awake anyway: a wake-up of its own costs more than the hello. At the default
  /// interval, that is with every third advertisement.
  static let earliness = Duration.milliseconds(150)
  /// A member is current for this long after it made its latest hello. One hello may be lost, and the next one late.
  package static let currency = Duration.milliseconds(2500)
  /// A pinned key is replaced only after this silence. Virtual machines stand still for up to 3 s.
  package static let keyChange = Duration.seconds(5)
  /// A node that the file no longer names may hold addresses for this long, until it has read the file too.
  static let longestRollout = Duration.seconds(60)
  /// After a flood, the kernel drops more for this long.
  static let floodPause = Duration.seconds(1)
  /// Hundreds of virtual routers may change together, each in an event of its own.
  static let leastHelloDistance = Duration.milliseconds(10)
  /// A new holder repeats its hellos once after this time, in case the first ones were lost.
  static let helloRepetition = Duration.milliseconds(200)
  /// Between two answers to one member, unless the advertisement interval needs more of them.
  static let leastAnswerDistance = Duration.milliseconds(20)
}
