import CLinux
import Glibc
import HostTools
import NetworkTypes

/// One client's TCP connection to the echo service. It sends a byte, waits for the answer, rests, and sends the next.
final class Connection {
  /// A client gives up after this time without an answer. Linux repeats a lost segment for the fifth time after 6.2 s.
  static let timeout = Duration.seconds(8)
  static let maxDelay = Duration.seconds(1)

  enum Kind: Equatable {
    /// Sends a request twice a second, for ``ClientRecord/visitTime``. The number is its index among the visits.
    case new(Int)
    /// Stays open, and sends ten requests a second.
    case busy
    /// Stays open, and sends a request only at the start and at the end of the run.
    case idle
  }

  enum State: Equatable {
    case connecting
    case awaitingAnswer
    case resting
    case finished
    /// It was refused, reset, or closed by the server, or it has timed out.
    case failed
  }

  let kind: Kind
  let server: RawSocketAddress
  private(set) var state = State.connecting
  private(set) var firstAnswer: Instant?
  /// Whether any answer after the first one took longer than ``maxDelay``.
  private(set) var wasDelayed = false

  private let socket: Descriptor
  /// When the rest is over, or when the client gives up.
  private var deadline: Instant
  private(set) var isEnding = false

  /// Begins to connect, in the calling thread's network namespace.
  init(_ kind: Kind, to server: RawSocketAddress, at now: Instant) throws(TestbedError) {
    self.kind = kind
    self.server = server
    deadline = now + Self.timeout
    let type = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
    socket = try Descriptor(Glibc.socket(server.family, type, 0), for: "a client")
    let status = server.withPointer { address, length in connect(socket.number, address, length) }
    if status != 0, errno != EINPROGRESS { state = .failed }
  }

  var staysOpen: Bool { kind == .busy || kind == .idle }
  var isOver: Bool { state == .finished || state == .failed }

  /// What it waits for.
  var interest: pollfd {
    pollfd(fd: socket.number, events: Int16(state == .connecting ? POLLOUT : POLLIN), revents: 0)
  }

  /// Makes a connection that stays open end with its next answer, which shows that it has survived.
  func endAfterNextAnswer(at now: Instant) {
    guard staysOpen, !isEnding else { return }
    isEnding = true
    if state == .resting { deadline = now }
  }

  /// - Parameter isReady: whether poll(2) has reported ``interest``, or an error.
  func advance(isReady: Bool, at now: Instant) {
    guard isReady || now >= deadline else { return }
    switch (state, isReady) {
    case (.connecting, true), (.resting, false): sendRequest(at: now)
    case (.awaitingAnswer, true): readAnswer(at: now)
    // The service never speaks first, so this is a reset or the end of the stream.
    case (.resting, true): state = .failed
    case (.connecting, false), (.awaitingAnswer, false): state = .failed
    case (.finished, _), (.failed, _): break
    }
  }

  private func sendRequest(at now: Instant) {
    let isSent = send(socket.number, "?", 1, Int32(MSG_NOSIGNAL)) == 1
    state = isSent ? .awaitingAnswer : .failed
    deadline = now + Self.timeout
  }

  private func readAnswer(at now: Instant) {
    var answer: UInt8 = 0
    guard recv(socket.number, &answer, 1, 0) == 1 else {
      state = .failed
      return
    }
    let requestTime = deadline - Self.timeout
    if firstAnswer != nil, now - requestTime > Self.maxDelay { wasDelayed = true }
    let since = firstAnswer ?? now
    firstAnswer = since
    if case .new = kind, now - since >= ClientRecord.visitTime { isEnding = true }
    state = isEnding ? .finished : .resting
    deadline = now + restTime
  }

  private var restTime: Duration {
    switch kind {
    case .new: .milliseconds(500)
    case .busy: .milliseconds(100)
    case .idle: .seconds(3600)
    }
  }
}
