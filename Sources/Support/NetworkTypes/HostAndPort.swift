/// A host and a port, as in the authority of a URL. RFC 3986 §3.2
public struct HostAndPort: Sendable, Hashable, CustomStringConvertible {
  /// A name, or an address without brackets.
  public var host: String
  public var port: UInt16

  public init(host: String, port: UInt16) {
    self.host = host
    self.port = port
  }

  /// `host:port`, with brackets around an IPv6 address.
  public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

  /// Splits `HOST`, `HOST:PORT`, `[HOST]`, or `[HOST]:PORT`, and validates neither part. An IPv6 address without
  /// brackets has no port.
  public static func split(_ text: Substring) -> (host: Substring, isInBrackets: Bool, port: Substring?) {
    if text.hasPrefix("["), let end = text.firstIndex(of: "]") {
      let host = text[..<end].dropFirst()
      let rest = text[end...].dropFirst()
      if rest.isEmpty { return (host, true, nil) }
      if rest.hasPrefix(":") { return (host, true, rest.dropFirst()) }
    }
    let parts = text.split(separator: ":", omittingEmptySubsequences: false)
    return parts.count == 2 ? (parts[0], false, parts[1]) : (text, false, nil)
  }
}
