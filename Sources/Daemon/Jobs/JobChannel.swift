import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization
import TextOutput

/// The connection between vipd and a helper: JSON in the packets of a Unix socket. Neither side waits for the other,
/// and at most one message for each job is queued.
final class JobChannel<Sent: Codable & Sendable, Received: Codable & Sendable>: Sendable {
  enum Reception {
    case message(JobMessage<Received>)
    /// The other process is of another version, and has sent content that this one does not know.
    case unknown(JobHeader)
    /// The other process runs.
    case heartbeat
    case timeout
    /// The other process has closed the connection, or a packet is no message. The helpers' units send such a packet
    /// when their process has exited, because systemd keeps the connection open during a restart.
    case closed
  }

  /// Why a message stays in the queue.
  private enum SendObstacle {
    case fullSocket
    /// An error such as ENOBUFS. poll(2) does not report its end, so the next attempt follows a backoff.
    case failure
  }

  private static var sendBackoff: Duration { .milliseconds(50) }
  /// The size of the largest packet that can be received, in bytes.
  private static var maxPacketSize: Int { 128 << 10 }

  private let socket: CInt
  /// An eventfd that interrupts the wait of ``receive(until:)`` when a message is queued.
  private let wakeUp = eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))
  private let queue = Mutex<[JobMessage<Sent>]>([])
  /// For the thread that receives. The kernel provides only the pages that a packet has used.
  private nonisolated(unsafe) let buffer: UnsafeMutableRawBufferPointer = .allocate(
    byteCount: maxPacketSize, alignment: 1)

  /// - Parameter socket: of the type SOCK_SEQPACKET. It is closed with the channel.
  init(_ socket: CInt) { self.socket = socket }

  /// A channel without a helper. It drops all messages, and receives nothing: poll(2) ignores a negative descriptor.
  static var disconnected: JobChannel { JobChannel(-1) }

  deinit {
    close(socket)
    close(wakeUp)
    buffer.deallocate()
  }

  /// Queues a message, in place of a waiting one of the same job. The thread in ``receive(until:)`` encodes and sends
  /// it.
  func send(_ message: JobMessage<Sent>) {
    queue.withLock { queue in
      queue.removeAll { $0.id == message.id }
      queue.append(message)
    }
    eventfd_write(wakeUp, 1)
  }

  /// Sends a heartbeat, which is a packet of one byte.
  func sendHeartbeat() { _ = write(" ") }

  /// Closes the sending direction, so that the other side receives ``Reception/closed``.
  func finish() { shutdown(socket, CInt(SHUT_WR)) }

  /// Whether ``receive(until:)`` has something to return at once.
  var hasInput: Bool {
    var watched = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
    return poll(&watched, 1, 0) > 0
  }

  /// Whether the other process has closed its socket, even if messages are still waiting.
  var isAbandoned: Bool {
    var watched = pollfd(fd: socket, events: 0, revents: 0)
    return poll(&watched, 1, 0) > 0
  }

  /// Sends the queued messages, and blocks until something arrives or `deadline` has passed. For one thread only.
  func receive(until deadline: Instant) -> Reception {
    while true {
      let obstacle = flush()
      var watched = [
        pollfd(fd: socket, events: Int16(obstacle == .fullSocket ? POLLIN | POLLOUT : POLLIN), revents: 0),
        pollfd(fd: wakeUp, events: Int16(POLLIN), revents: 0),
      ]
      let remaining = deadline - .now()
      guard remaining > .zero else { return .timeout }
      let timeout = obstacle == .failure ? min(remaining, Self.sendBackoff) : remaining
      poll(&watched, 2, CInt(timeout / .milliseconds(1)) + 1)
      let isReadableOrClosed = watched[0].revents & ~Int16(POLLOUT) != 0
      if isReadableOrClosed { return read() }
    }
  }

  private func read() -> Reception {
    let bytes = buffer.prefix(max(0, recv(socket, buffer.baseAddress, buffer.count, CInt(MSG_DONTWAIT))))
    if bytes.isEmpty { return .closed }
    if bytes.count == 1 { return .heartbeat }
    if let message = try? JSON.decode(JobMessage<Received>.self, from: bytes) { return .message(message) }
    if let header = try? JSON.decode(JobHeader.self, from: bytes) { return .unknown(header) }
    return .closed
  }

  /// Sends queued messages until one cannot be sent.
  ///
  /// - Returns: Nil if the queue is empty now.
  private func flush() -> SendObstacle? {
    var count: eventfd_t = 0
    eventfd_read(wakeUp, &count)
    while let message = queue.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
      guard let text = try? JSON.line(message) else { continue }
      if let obstacle = write(text) {
        requeue(message)
        return obstacle
      }
    }
    return nil
  }

  /// Returns an unsent message to the front of the queue, unless a newer one of its job is waiting.
  private func requeue(_ message: JobMessage<Sent>) {
    queue.withLock { queue in
      let isSuperseded = queue.contains { $0.id == message.id }
      if !isSuperseded { queue.insert(message, at: 0) }
    }
  }

  /// Sends one packet without blocking.
  ///
  /// - Returns: Why the packet must be sent again; nil if it was sent, or if this channel can never send it.
  private func write(_ text: String) -> SendObstacle? {
    guard Glibc.send(socket, text, text.utf8.count, CInt(MSG_DONTWAIT | MSG_NOSIGNAL)) < 0 else { return nil }
    return switch errno {
    case EAGAIN: .fullSocket
    // A disconnected channel has no socket, and an oversized message would block all later ones.
    case EBADF, EMSGSIZE: nil
    default: .failure
    }
  }
}
