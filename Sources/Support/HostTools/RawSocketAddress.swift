import CLinux
import Glibc

/// A socket address in the kernel's format: an IP address and a port, or a path. An abstract address begins with a zero
/// byte.
public struct RawSocketAddress: Sendable {
  /// AF_INET, AF_INET6, or AF_UNIX.
  public let family: Int32
  private var storage = sockaddr_storage()
  private let length: socklen_t
  /// The address as in a URL, with IPv6 in brackets, or the path.
  public let host: String

  /// The address of a TCP or UDP socket; nil unless `address` is an IPv4 or IPv6 address in text.
  public init?(_ address: String, port: UInt16) {
    var v4 = sockaddr_in()
    var v6 = sockaddr_in6()
    if inet_pton(AF_INET, address, &v4.sin_addr) == 1 {
      family = AF_INET
      host = address
      v4.sin_family = sa_family_t(AF_INET)
      v4.sin_port = port.bigEndian
      length = socklen_t(MemoryLayout<sockaddr_in>.size)
      withUnsafeMutableBytes(of: &storage) { $0.storeBytes(of: v4, as: sockaddr_in.self) }
    } else if inet_pton(AF_INET6, address, &v6.sin6_addr) == 1 {
      family = AF_INET6
      host = "[\(address)]"
      v6.sin6_family = sa_family_t(AF_INET6)
      v6.sin6_port = port.bigEndian
      length = socklen_t(MemoryLayout<sockaddr_in6>.size)
      withUnsafeMutableBytes(of: &storage) { $0.storeBytes(of: v6, as: sockaddr_in6.self) }
    } else {
      return nil
    }
  }

  /// The address of a Unix socket; nil if `path` is too long for a socket's name.
  public init?(path: String) {
    var unix = sockaddr_un()
    guard path.utf8.count < MemoryLayout.size(ofValue: unix.sun_path) else { return nil }
    unix.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &unix.sun_path) { $0.copyBytes(from: path.utf8) }
    family = AF_UNIX
    host = path
    // Every byte within the length is part of an abstract address, so the length must not include unused bytes.
    let isAbstract = path.utf8.first == 0
    let terminatorSize = isAbstract ? 0 : 1
    length = socklen_t(MemoryLayout<sa_family_t>.size + path.utf8.count + terminatorSize)
    withUnsafeMutableBytes(of: &storage) { $0.storeBytes(of: unix, as: sockaddr_un.self) }
  }

  /// Calls `body` with the address and its length, as bind(2) and connect(2) take them.
  public func withPointer<Result>(_ body: (UnsafePointer<sockaddr>, socklen_t) -> Result) -> Result {
    withUnsafePointer(to: storage) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, length) }
    }
  }
}

extension RawSocketAddress {
  /// Whether a vipd at this address responds to an HTTP request within a second. Blocks, and starts no thread.
  public func respondsToHTTP() -> Bool {
    guard let client = openStream(timeoutSeconds: 1) else { return false }
    defer { close(client) }
    let request = "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    guard send(client, request, request.utf8.count, CInt(MSG_NOSIGNAL)) > 0 else { return false }
    var firstByte: UInt8 = 0
    return recv(client, &firstByte, 1, 0) == 1
  }

  /// Connects a blocking socket, which the caller must close. The timeout applies to each call on it.
  public func openStream(timeoutSeconds: Int) -> CInt? {
    let client: CInt = socket(family, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    var timeout = timeval(tv_sec: timeoutSeconds, tv_usec: 0)
    for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
      setsockopt(client, SOL_SOCKET, option, &timeout, socklen_t(MemoryLayout<timeval>.size))
    }
    if withPointer({ connect(client, $0, $1) }) == 0 { return client }
    close(client)
    return nil
  }
}
