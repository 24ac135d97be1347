// Sends a request to the control socket of a daemon on a node, from outside the node: HTTP/1.0, one request for each
// connection.

import Glibc
import HostTools

/// A response of a daemon.
public struct ControlAnswer: Sendable, Hashable {
  /// HTTP's status code.
  public var status: Int
  public var body: [UInt8]

  public var text: String { String(decoding: body, as: UTF8.self) }
}

extension TestbedNode {
  /// Sends a request to the daemon on this node. Blocks until the response arrives, but not longer than five seconds.
  ///
  /// - Parameter socket: below the node's `/run`.
  /// - Throws: `TestbedError` if there is no daemon, or no HTTP response.
  public func ask(
    _ path: String, method: String = "GET", socket: String = "vipd/vipd.sock"
  ) throws(TestbedError) -> ControlAnswer {
    let subject = "\(name): \(method) \(path)"
    // A socket's path is limited to 107 bytes, so it is given relative to an open descriptor of its directory.
    let directory = try Descriptor(open(runDirectory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), for: subject)
    defer { withExtendedLifetime(directory) {} }
    guard let server = RawSocketAddress(path: "/proc/self/fd/\(directory.number)/\(socket)") else {
      throw TestbedError(subject, cause: "\(socket) is too long for a socket's name")
    }
    let request = "\(method) \(path) HTTP/1.0\r\nHost: \(name)\r\nContent-Length: 0\r\n\r\n"
    guard let answer = ControlAnswer(try httpAnswer(to: request, from: server, subject, within: 5)) else {
      throw TestbedError(subject, cause: "no HTTP answer within 5 s")
    }
    return answer
  }
}

extension ControlAnswer {
  /// Nil unless `bytes` begin with a status line and hold the empty line before the body.
  fileprivate init?(_ bytes: [UInt8]) {
    let separator = Array("\r\n\r\n".utf8)
    let starts = bytes.indices.dropLast(separator.count - 1)
    guard let end = starts.first(where: { bytes[$0...].starts(with: separator) }) else { return nil }
    let words = String(decoding: bytes[..<end], as: UTF8.self).split(separator: " ", maxSplits: 2)
    guard words.count >= 2, words[0].hasPrefix("HTTP/1."), let status = Int(words[1]) else { return nil }
    self.init(status: status, body: Array(bytes[(end + separator.count)...]))
  }
}
