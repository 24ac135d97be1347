import CLinux
import Glibc
import HostTools

/// A client's connection that stays open while an address moves.
public struct OpenConnection: Sendable {
  public let socket: Descriptor

  /// Connects from the calling thread's network namespace.
  ///
  /// - Parameter timeout: seconds to wait for the handshake, and later for each answer.
  public init(to address: String, port: UInt16, isUDP: Bool = false, timeout: Int) throws(TestbedError) {
    guard let server = RawSocketAddress(address, port: port) else {
      throw TestbedError(address, cause: "not an IP address")
    }
    let kind = Int32((isUDP ? SOCK_DGRAM : SOCK_STREAM).rawValue | SOCK_CLOEXEC.rawValue)
    socket = try Descriptor(Glibc.socket(server.family, kind, 0), for: address)
    var time = timeval(tv_sec: timeout, tv_usec: 0)
    for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
      setsockopt(socket.number, SOL_SOCKET, option, &time, socklen_t(MemoryLayout<timeval>.size))
    }
    guard server.withPointer({ connect(socket.number, $0, $1) }) == 0 else { throw TestbedError(address, errno: errno) }
  }

  /// Whether the client has got a reset, or the server has closed the connection.
  public var hasEnded: Bool {
    var state = pollfd(fd: socket.number, events: Int16(POLLIN), revents: 0)
    return poll(&state, 1, 0) > 0
  }

  /// Sends bytes, and waits for an answer of this length. It is shorter if the connection has ended, or after the timeout.
  public func exchange(_ bytes: [UInt8], expecting length: Int) -> [UInt8] {
    guard send(socket.number, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count else { return [] }
    return [UInt8](unsafeUninitializedCapacity: length) { buffer, count in
      while count < length, let start = buffer.baseAddress {
        let received = recv(socket.number, start + count, length - count, 0)
        if received > 0 { count += received } else if received == 0 || errno != EINTR { return }
      }
    }
  }
}

/// A request to the HTTP stub that begins before a fault, and is finished after it.
public struct SlowRequest: Sendable {
  public enum Outcome: String, Sendable, Codable {
    case continued
    /// The client was told without having to send anything.
    case ended
    case hung
  }

  private let connection: OpenConnection

  /// Nil if the service does not answer.
  public init?(from client: TestbedNode, to address: String, port: UInt16 = 80) async throws {
    let opened = try client.living().inNetwork { try? OpenConnection(to: address, port: port, timeout: 1) }
    guard let opened else { return nil }
    connection = opened
    _ = opened.exchange(Array("GET / HTTP/1.0\r\n".utf8), expecting: 0)
    // The other nodes learn of it within 50 ms.
    try await Task.sleep(for: .milliseconds(150))
  }

  /// - Parameter expectsReset: whether to wait for a reset first. A holder's connections get one when it has been silent for 3 s.
  public func finish(expectsReset: Bool = false) async throws -> Outcome {
    let end = ContinuousClock.now + (expectsReset ? .seconds(5) : .zero)
    while !connection.hasEnded, .now < end { try await Task.sleep(for: .milliseconds(20)) }
    if connection.hasEnded { return .ended }
    return connection.exchange(Array("\r\n".utf8), expecting: 4).isEmpty ? .hung : .continued
  }
}
