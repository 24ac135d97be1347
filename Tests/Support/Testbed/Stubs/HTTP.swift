// The HTTP that stubs and checks need: one request for each connection.

import CLinux
import Glibc
import HostTools

/// Sends a request and returns everything that the server sends until it closes the connection.
///
/// - Parameters:
///   - server: where to connect.
///   - subject: names the server in errors.
///   - limit: how many seconds the server may send nothing.
public func httpAnswer(
  to request: String, from server: RawSocketAddress, _ subject: String, within limit: Int
) throws(TestbedError) -> [UInt8] {
  let kind = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
  let connection = try Descriptor(socket(server.family, kind, 0), for: subject)
  var timeout = timeval(tv_sec: limit, tv_usec: 0)
  for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
    setsockopt(connection.number, SOL_SOCKET, option, &timeout, socklen_t(MemoryLayout<timeval>.size))
  }
  guard server.withPointer({ connect(connection.number, $0, $1) }) == 0,
    send(connection.number, request, request.utf8.count, Int32(MSG_NOSIGNAL)) == request.utf8.count
  else { throw TestbedError(subject, errno: errno) }
  var answer: [UInt8] = []
  var chunk = [UInt8](repeating: 0, count: 16384)
  while case let count = recv(connection.number, &chunk, chunk.count, 0), count > 0 { answer += chunk[..<count] }
  return answer
}

/// A server that handles a thousand connections per second with little CPU time.
struct StubServer {
  enum Answer {
    /// The status and the body, separated by a space.
    case whole(String)
    /// A response that never ends, with an empty JSON object for each file that is moved to this directory.
    case changes(in: String)
  }

  private let listener: Descriptor

  /// Listens on all addresses of the host.
  init(port: UInt16) throws(TestbedError) {
    // This socket also accepts IPv4. It fails if the host has no IPv6.
    if let both = try? StubServer(RawSocketAddress("::", port: port), "port \(port)") {
      self = both
    } else {
      try self.init(RawSocketAddress("0.0.0.0", port: port), "port \(port)")
    }
  }

  init(path: String) throws(TestbedError) {
    unlink(path)
    try self.init(RawSocketAddress(path: path), path)
    // So that vipd's user has access, as if it were in Docker's group.
    chmod(path, 0o666)
  }

  private init(_ address: RawSocketAddress?, _ name: String) throws(TestbedError) {
    let failure = "cannot listen on \(name)"
    guard let address else { throw TestbedError(failure, cause: "not a valid address") }
    listener = try Descriptor(
      socket(address.family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0), for: failure)
    var on: Int32 = 1
    let size = socklen_t(MemoryLayout<Int32>.size)
    setsockopt(listener.number, SOL_SOCKET, SO_REUSEADDR, &on, size)
    // Report a connection only when its request has arrived.
    setsockopt(listener.number, Int32(IPPROTO_TCP), TCP_DEFER_ACCEPT, &on, size)
    guard address.withPointer({ bind(listener.number, $0, $1) }) == 0, listen(listener.number, 4096) == 0 else {
      throw TestbedError(failure, errno: errno)
    }
  }

  /// - Parameter answer: gets the path and the query.
  func run(_ answer: @escaping @Sendable (_ target: Substring) -> Answer) -> Never {
    _ = write(STDOUT_FILENO, "listens\n", 8)
    // So that other load on the machine does not look like an outage of the address.
    HostThread.becomeRealTime()
    while true {
      // Fails if a client has already closed the connection.
      guard let connection = try? Descriptor(accept(listener.number, nil, nil), for: "a connection") else { continue }
      Self.serve(connection, [], waits: false, answer)
    }
  }

  /// Closing a connection before the whole request has arrived would reset it, and the response might be lost.
  private static func serve(
    _ connection: Descriptor, _ part: [UInt8], waits: Bool, _ answer: @escaping @Sendable (Substring) -> Answer
  ) {
    var request = part
    var chunk = [UInt8](repeating: 0, count: 4096)
    while !request.suffix(4).elementsEqual("\r\n\r\n".utf8), request.count < chunk.count {
      let count = recv(connection.number, &chunk, chunk.count, waits ? 0 : Int32(MSG_DONTWAIT))
      if count < 0, errno == EAGAIN {
        // A slow client must not delay the others.
        _ = HostThread(named: "vipd-slow") { [request] in serve(connection, request, waits: true, answer) }
        return
      }
      guard count > 0 else { return }
      request += chunk[..<count]
    }
    let target = String(decoding: request, as: UTF8.self).split(separator: " ", maxSplits: 2).dropFirst().first ?? ""
    switch answer(target) {
    case .whole(let text):
      let parts = text.split(separator: " ", maxSplits: 1)
      let response = "HTTP/1.0 \(parts[0]) X\r\nContent-Length: \(parts[1].utf8.count)\r\n\r\n\(parts[1])"
      send(connection.number, response, response.utf8.count, Int32(MSG_NOSIGNAL))
    case .changes(let directory): _ = HostThread(named: "vipd-changes") { stream(directory, to: connection) }
    }
  }

  /// Returns when the client has closed the connection.
  private static func stream(_ directory: String, to connection: Descriptor) {
    guard let watch = try? Descriptor(inotify_init1(Int32(IN_CLOEXEC)), for: directory),
      inotify_add_watch(watch.number, directory, UInt32(IN_MOVED_TO)) >= 0
    else { return }
    var text = "HTTP/1.0 200 X\r\n\r\n"
    var events = [UInt8](repeating: 0, count: 4096)
    var watched = [connection, watch].map { pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0) }
    while send(connection.number, text, text.utf8.count, Int32(MSG_NOSIGNAL)) > 0, poll(&watched, 2, -1) > 0,
      watched[0].revents == 0, read(watch.number, &events, events.count) > 0
    {
      text = "{}\n"
    }
  }
}
