import CLinux
import Glibc
import HostTools
import NetworkTypes

/// The event loop of the measuring client: one epoll, one timer, and the open requests.
struct RequestLoop: Sendable {
  private let target: RawSocketAddress
  private let request: String
  private let period: Duration
  private let deadline: Duration
  private let epoll: Descriptor
  private let timer: Descriptor

  /// By number.
  private var open: [Int: OpenRequest] = [:]
  /// Requests from here up to `next` may be open. They time out in this order.
  private var oldest = 0
  private var next = 0
  private var events = [epoll_event](repeating: epoll_event(), count: 64)
  private var ready = 0
  private var buffer = [UInt8](repeating: 0, count: 8192)
  private var latestTick: Instant?
  /// The arrival time of the responses that are being read.
  private var arrival = Instant(sinceBoot: .zero)
  private var answers = AnswerReader()

  private struct OpenRequest {
    let socket: Descriptor
    let sent: Instant
    /// False until the connection is established.
    var isRequestSent = false
    /// The response so far. It almost always arrives in one piece.
    var received: [UInt8] = []
  }

  init(_ target: RawSocketAddress, _ period: Duration, _ deadline: Duration) throws(TestbedError) {
    self.target = target
    self.period = period
    self.deadline = deadline
    request = "GET / HTTP/1.0\r\nHost: \(target.host)\r\n\r\n"
    let subject = "cannot send requests to \(target.host)"
    epoll = try Descriptor(epoll_create1(Int32(EPOLL_CLOEXEC)), for: subject)
    timer = try Descriptor(timerfd_create(CLOCK_MONOTONIC, Int32(TFD_NONBLOCK | TFD_CLOEXEC)), for: subject)
    let nanoseconds = Int(period / .nanoseconds(1))
    let tick = timespec(tv_sec: nanoseconds / 1_000_000_000, tv_nsec: nanoseconds % 1_000_000_000)
    var schedule = itimerspec(it_interval: tick, it_value: tick)
    timerfd_settime(timer.number, 0, &schedule, nil)
    watch(timer, EPOLLIN.rawValue, -1)
  }

  var hasOpenRequests: Bool { !open.isEmpty }

  /// Waits for events, for at most one second.
  mutating func wait() { ready = Int(epoll_wait(epoll.number, &events, Int32(events.count), 1000)) }

  /// Handles the events. Responses come first, so that their measured times are not too long.
  mutating func work(_ tally: inout TrafficTally, asking: Bool) {
    guard ready > 0 else { return }
    arrival = .now()
    if let latestTick, arrival - latestTick > period * 2 {
      // This thread did not get CPU time. The data may have arrived at any time since the previous tick.
      tally.stalled(for: arrival - latestTick - period)
      arrival = latestTick + period
    }
    for event in events[..<ready] { handle(Int(truncatingIfNeeded: event.data.u64), event.events, &tally) }
    var expirations: UInt64 = 0
    guard read(timer.number, &expirations, MemoryLayout<UInt64>.size) > 0 else { return }
    // Missed ticks are not repeated: late requests would show nothing about the time that was missed.
    let now = Instant.now()
    latestTick = now
    giveUp(before: now - deadline, &tally)
    if asking { ask(at: now, &tally) }
  }

  private mutating func giveUp(before limit: Instant, _ tally: inout TrafficTally) {
    while oldest < next, open[oldest].map({ $0.sent < limit }) ?? true {
      if open[oldest] != nil { fail(oldest, .noAnswer, &tally) }
      oldest += 1
    }
  }

  private mutating func ask(at now: Instant, _ tally: inout TrafficTally) {
    let number = next
    next += 1
    tally.sent(number, at: now)
    let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
    guard let socket = try? Descriptor(socket(target.family, kind, 0), for: "a request") else {
      return tally.failed(.notSent(errno: errno))
    }
    // Reset the connection when closing it. Otherwise, 1,000 connections per second would use up all ports within a minute, in
    // TIME-WAIT.
    var abort = linger(l_onoff: 1, l_linger: 0)
    setsockopt(socket.number, SOL_SOCKET, SO_LINGER, &abort, socklen_t(MemoryLayout<linger>.size))
    let result = target.withPointer { connect(socket.number, $0, $1) }
    guard result == 0 || errno == EINPROGRESS else { return tally.failed(Self.failure(errno)) }
    // On one machine, the handshake is often complete by now, so the request can be sent immediately.
    let isSent = sendRequest(socket)
    open[number] = OpenRequest(socket: socket, sent: now, isRequestSent: isSent)
    watch(socket, EPOLLIN.rawValue | EPOLLET.rawValue | (isSent ? 0 : EPOLLOUT.rawValue), number)
  }

  private func sendRequest(_ socket: Descriptor) -> Bool {
    send(socket.number, request, request.utf8.count, Int32(MSG_NOSIGNAL)) == request.utf8.count
  }

  private mutating func handle(_ number: Int, _ events: UInt32, _ tally: inout TrafficTally) {
    guard var request = open[number] else { return }
    if !request.isRequestSent, events & EPOLLOUT.rawValue != 0, events & EPOLLERR.rawValue == 0 {
      request.isRequestSent = sendRequest(request.socket)
    }
    defer { if open[number] != nil { open[number] = request } }
    guard events & (EPOLLIN.rawValue | EPOLLERR.rawValue | EPOLLHUP.rawValue) != 0 else { return }
    while true {
      let count = recv(request.socket.number, &buffer, buffer.count, 0)
      if count < 0, errno == EAGAIN || errno == EINTR { return }
      guard count >= 0 else { return fail(number, Self.failure(errno), &tally) }
      request.received += buffer[..<count]
      switch answers.read(request.received, isComplete: count == 0) {
      case .good(let responder):
        open[number] = nil
        return tally.answered(number, by: responder, at: max(arrival, request.sent))
      case .bad: return fail(number, .badAnswer, &tally)
      case .incomplete: if count == 0 { return fail(number, .refused, &tally) }
      }
    }
  }

  private mutating func fail(_ number: Int, _ failure: RequestFailure, _ tally: inout TrafficTally) {
    open[number] = nil
    tally.failed(failure)
  }

  /// - Parameter number: the request's, or -1 for the timer.
  private func watch(_ descriptor: Descriptor, _ events: UInt32, _ number: Int) {
    var event = epoll_event(events: events, data: epoll_data_t(u64: UInt64(truncatingIfNeeded: number)))
    epoll_ctl(epoll.number, EPOLL_CTL_ADD, descriptor.number, &event)
  }

  private static func failure(_ number: Int32) -> RequestFailure {
    switch number {
    case ECONNREFUSED, ECONNRESET, EPIPE: .refused
    case ETIMEDOUT: .noAnswer
    default: .notSent(errno: number)
    }
  }
}

/// Reads as much of an HTTP response as is needed to know whether it is good, and which node sent it.
struct AnswerReader {
  enum Outcome: Equatable {
    case incomplete
    case good(responder: String)
    case bad
  }

  /// Most responses are identical to the previous one.
  private var previous: (bytes: [UInt8], outcome: Outcome) = ([], .incomplete)

  /// - Parameter isComplete: whether the server has closed the connection, so that no more will come.
  mutating func read(_ bytes: [UInt8], isComplete: Bool) -> Outcome {
    if previous.outcome == .incomplete || bytes != previous.bytes {
      previous = (bytes, Self.parse(String(decoding: bytes, as: UTF8.self), isComplete: isComplete))
    }
    return previous.outcome
  }

  private static func parse(_ text: String, isComplete: Bool) -> Outcome {
    guard let gap = text.firstRange(of: "\r\n\r\n") else { return isComplete && !text.isEmpty ? .bad : .incomplete }
    let body = text[gap.upperBound...]
    let lines = text[..<gap.lowerBound].split(whereSeparator: \.isNewline)
    let words = lines.first?.split(separator: " ") ?? []
    guard words.count >= 2, words[0].hasPrefix("HTTP/1."), words[1].first == "2" else { return .bad }
    let length = lines.dropFirst().first { $0.lowercased().hasPrefix("content-length:") }
      .flatMap { Int($0.drop { $0 != ":" }.dropFirst().drop { $0 == " " }) }
    guard isComplete || length.map({ body.utf8.count >= $0 }) ?? false else { return .incomplete }
    let line = body.split(whereSeparator: \.isNewline).first ?? "?"
    return .good(responder: String(line.prefix(64)))
  }
}
