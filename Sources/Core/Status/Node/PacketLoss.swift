import Configuration

/// Tells a lasting loss of packets from a few lost ones, and from an outage, by the latest attempts of `verify`.
struct PacketLoss: Sendable {
  private static let capacity: Int = 30
  /// The time that those attempts span.
  static let window: Duration = ClusterConfiguration.Verification.interval * capacity
  /// A loss begins with a fifth of the attempts, and ends only well below that, so that chance does not end it.
  private static let beginningFailures: Int = 6
  private static let lastingFailures: Int = 3
  private static let minInterruptions: Int = 4
  /// So many failures in a row are an outage.
  private static let outageFailures: Int = 10

  /// The share of failed attempts, rounded to tens so that the report rarely changes; nil without a loss.
  private(set) var percent: Int?
  /// Whether each attempt has succeeded, the oldest first.
  private var answers: [Bool] = []

  mutating func record(isAnswered: Bool) {
    answers = answers.suffix(Self.capacity - 1) + [isAnswered]
    let failures: Int = answers.count { !$0 }
    let interruptions: Int = zip(answers, answers.dropFirst()).count { earlier, later in earlier && !later }
    let begins: Bool = failures >= Self.beginningFailures && interruptions >= Self.minInterruptions
    let lasts: Bool = percent != nil && failures >= Self.lastingFailures
    let isOutage: Bool = !answers.suffix(Self.outageFailures).contains(true)
    percent = (begins || lasts) && !isOutage ? (10 * failures + answers.count / 2) / answers.count * 10 : nil
  }
}
