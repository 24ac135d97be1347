// The text form of IPv6 addresses: RFC 4291 §2.2 for reading, RFC 5952 for writing. The C library's inet_pton cannot be used
// here, because the pure modules do not import the C library.

extension IPv6Address {
  /// Reads all forms of RFC 4291 §2.2, including those that end in a dotted IPv4 address.
  public init?(_ text: some StringProtocol) {
    // "::" may occur once, and stands for at least one group of zeros.
    let parts = String(text).split(separator: "::", maxSplits: 1, omittingEmptySubsequences: false)
    guard let head = Self.groups(in: parts[0], mayEndInIPv4: parts.count == 1),
      let tail = parts.count == 1 ? [] : Self.groups(in: parts[1], mayEndInIPv4: true)
    else { return nil }
    let count = head.count + tail.count
    guard parts.count == 1 ? count == 8 : count <= 7 else { return nil }
    self.init(rawValue: (head + Array(repeating: 0, count: 8 - count) + tail).reduce(0) { $0 << 16 | UInt128($1) })
  }

  /// The 16-bit groups between single colons; none for empty text.
  private static func groups(in text: Substring, mayEndInIPv4: Bool) -> [UInt16]? {
    guard !text.isEmpty else { return [] }
    var groups: [UInt16] = []
    let parts = text.split(separator: ":", omittingEmptySubsequences: false)
    for (index, part) in parts.enumerated() {
      if mayEndInIPv4, index == parts.count - 1, let tail = IPv4Address(part) {
        groups += [UInt16(tail.rawValue >> 16), UInt16(truncatingIfNeeded: tail.rawValue)]
      } else if part.utf8.count <= 4, part.allSatisfy(\.isHexDigit), let group = UInt16(part, radix: 16) {
        groups.append(group)
      } else {
        return nil
      }
    }
    return groups
  }
}

extension IPv6Address: CustomStringConvertible {
  /// RFC 5952 §4: lower case, no leading zeros, "::" for the first longest run of two or more zero groups; §5: an
  /// IPv4-mapped address ends in the dotted form.
  public var description: String {
    if rawValue >> 32 == 0xffff { return "::ffff:\(IPv4Address(rawValue: UInt32(truncatingIfNeeded: rawValue)))" }
    let groups = (0..<8).map { String(UInt16(truncatingIfNeeded: rawValue >> (112 - 16 * $0)), radix: 16) }
    for length in (2...8).reversed() {
      for start in 0...8 - length where groups[start..<start + length].allSatisfy({ $0 == "0" }) {
        return groups[..<start].joined(separator: ":") + "::" + groups[(start + length)...].joined(separator: ":")
      }
    }
    return groups.joined(separator: ":")
  }
}
