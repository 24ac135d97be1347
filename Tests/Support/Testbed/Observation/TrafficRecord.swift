// What a measuring client recorded: which node responded at which time, and the outages.

import NetworkTypes

/// The record of a measuring client up to `endedAt`.
public struct TrafficRecord: Sendable, Hashable {
  /// Which nodes responded, in order. A new span begins when another node responds, and after each outage.
  public internal(set) var spans: [Span] = []
  /// Times without an answer, in order.
  public var outages: [Outage] = []
  /// When the current outage began; nil if there is none.
  public internal(set) var ongoingOutage: Instant?

  public internal(set) var sent = 0
  public internal(set) var answered = 0
  /// The number of failed requests for each reason.
  public internal(set) var failures: [RequestFailure: Int] = [:]

  public internal(set) var startedAt: Instant
  public internal(set) var endedAt: Instant
  /// The longest time for which the client did not get CPU time, and so did not measure.
  public internal(set) var longestStall: Duration = .zero

  /// A time in which only one node responded.
  public struct Span: Sendable, Hashable {
    /// The first line of its responses.
    public var responder: String
    /// When its first and its last response arrived.
    public var first: Instant
    public var last: Instant
    public var answers: Int
  }

  /// A time without a response.
  public struct Outage: Sendable, Hashable {
    /// When the first request without a response was sent: at most one period after the outage began.
    public var start: Instant
    /// When the next response arrived.
    public var end: Instant
    /// The nodes that responded before and after the outage.
    public var before: String?
    public var after: String

    public var duration: Duration { end - start }
  }

  /// The longest outage after `moment`, including the current one; zero if there was none. If it began before `moment`, only the
  /// rest counts.
  public func longestOutage(since moment: Instant) -> Duration {
    let ongoing = ongoingOutage.map { endedAt - max($0, moment) } ?? .zero
    return outages.filter { $0.end > moment }.map { $0.end - max($0.start, moment) }.reduce(ongoing, max)
  }

  /// The node that responded last.
  public var responder: String? { spans.last?.responder }
}

/// Why a request got no good response.
public enum RequestFailure: Sendable, Hashable {
  /// The request timed out.
  case noAnswer
  /// The connection was refused, reset, or closed without a response.
  case refused
  /// The response was not valid, or its status was not 2xx.
  case badAnswer
  /// The client could not send it, for example because the host is unreachable.
  case notSent(errno: Int32)
}

/// Builds a record from the events of single requests. Does not access the clock or the network.
struct TrafficTally: Sendable {
  private(set) var record: TrafficRecord
  /// Shorter times without a response are jitter, not outages.
  private let noticed: Duration

  private var latestAnswered = -1
  private var latestAnswer: Instant
  /// When each request after the latest answered one was sent.
  private var sendTimes: [Instant] = []

  init(startedAt: Instant, noticed: Duration) {
    record = TrafficRecord(startedAt: startedAt, endedAt: startedAt)
    self.noticed = noticed
    latestAnswer = startedAt
  }

  /// Requests are numbered from 0, without gaps.
  mutating func sent(_ number: Int, at moment: Instant) {
    record.sent = number + 1
    sendTimes.append(moment)
  }

  mutating func answered(_ number: Int, by responder: String, at moment: Instant) {
    record.answered += 1
    // If a later request was answered first, this response shows nothing new.
    guard number > latestAnswered else { return }
    // A service that was stuck responds to all waiting requests together. That is one outage, not one for each request.
    let start = max(sendTimes.first ?? moment, latestAnswer)
    let isOutage = moment - start > noticed
    if isOutage {
      record.outages.append(
        TrafficRecord.Outage(start: start, end: moment, before: record.responder, after: responder))
    }
    if let last = record.spans.indices.last, !isOutage, record.spans[last].responder == responder {
      record.spans[last].last = moment
      record.spans[last].answers += 1
    } else {
      record.spans.append(TrafficRecord.Span(responder: responder, first: moment, last: moment, answers: 1))
    }
    sendTimes.removeFirst(number - latestAnswered)
    latestAnswered = number
    latestAnswer = moment
  }

  mutating func failed(_ failure: RequestFailure) { record.failures[failure, default: 0] += 1 }

  /// The client got no CPU time for this long.
  mutating func stalled(for duration: Duration) {
    record.longestStall = max(record.longestStall, duration)
  }

  /// The record up to `moment`.
  func record(at moment: Instant) -> TrafficRecord {
    var record = record
    record.endedAt = moment
    if let start = sendTimes.first.map({ max($0, latestAnswer) }), moment - start > noticed {
      record.ongoingOutage = start
    }
    return record
  }
}
