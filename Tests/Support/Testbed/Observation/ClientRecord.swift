import NetworkTypes

/// What the clients of one run have seen, and what that says about the service.
public struct ClientRecord: Sendable {
  /// From one new connection to the next.
  public static let visitInterval = Duration.milliseconds(50)
  /// A new connection that has no answer after this time has found no service, even if it succeeds later.
  public static let maxWait = Duration.milliseconds(500)

  /// How long a new connection is used after its first answer.
  public static let visitTime = Duration.seconds(2)

  /// One new connection.
  struct Visit: Sendable {
    let start: Instant
    var firstAnswer: Instant?
    var hasFailed = false
  }

  /// The moment up to which this record goes.
  var time: Instant
  /// In the order of their start.
  var visits: [Visit] = []
  /// The busy and idle connections that are open, and have had an answer.
  var establishedConnections = 0
  public var brokenOpenConnections = 0
  /// Idle connections that broke without a reset, so that their clients found out only at their next request.
  public var silentlyLostConnections = 0
  /// Connections of any kind that hung while they were open, and then went on to their end.
  public var delayedConnections = 0
  /// The longest time for which the clients did not run.
  public var maxStall = Duration.zero

  public var visitCount: Int { visits.count }
  public var failedVisits: Int { visits.count(where: \.hasFailed) }

  /// Each new connection stands for the time until the next one.
  public var timeWithoutService: Duration { Self.visitInterval * visits.count(where: foundNoService) }

  /// Whether nothing has failed, and the first new connection of each family has its answer.
  public var isFlawless: Bool {
    failedVisits + brokenOpenConnections == 0 && visits.prefix(2).allSatisfy { $0.firstAnswer != nil }
  }

  /// For how long new connections had been finding no service at this moment; zero if none did from then on.
  ///
  /// Successes in between do not end that time unless they last for ``maxWait``, because only one family may fail.
  public func failingTime(at moment: Instant) -> Duration {
    let failures = visits.filter(foundNoService).map(\.start)
    guard let next = failures.firstIndex(where: { $0 >= moment }) else { return .zero }
    var since = failures[next]
    for earlier in failures[..<next].reversed() {
      guard since - earlier <= Self.maxWait else { break }
      since = earlier
    }
    return max(.zero, moment - since)
  }

  /// Whether each new connection of that time has found the service.
  public func wasServed(for length: Duration, until moment: Instant) -> Bool {
    !visits.contains { (moment - length...moment).contains($0.start) && foundNoService($0) }
  }

  private func foundNoService(_ visit: Visit) -> Bool {
    if let answer = visit.firstAnswer { return answer - visit.start > Self.maxWait }
    return visit.hasFailed || time - visit.start > Self.maxWait
  }
}
