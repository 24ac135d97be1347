import NetworkTypes

/// Explains why a text is no address that a host can have.
public enum AddressSlip {
  /// For a virtual address with its prefix length; nil if the cause is unknown.
  public static func hint(for text: String) -> String? {
    let words: [String] = text.split(whereSeparator: \.isWhitespace).map(String.init)
    if words.count > 1 { return hint(for: words[0], followedBy: Array(words.dropFirst())) }
    let parts: [Substring] = text.split(separator: "/", maxSplits: 1)
    guard let ip = parts.first.flatMap({ IPAddress($0) }) else { return nil }
    if let cause = unusable(ip) { return cause }
    guard parts.count == 2 else {
      return "write '\(ip)/\(ip.family == .ipv4 ? 24 : 64)' if that is the network's prefix length"
    }
    if parts[1].contains(".") { return "write the prefix length, such as /24, in place of the netmask" }
    guard let address = InterfaceAddress(text), address.prefixLength > 0 else {
      return "the prefix length of an \(ip.family.label) address is from 1 to \(ip.family.addressBits)"
    }
    let role: String = address.ip == address.network ? "the network's own address" : "the network's broadcast address"
    return "that is \(role): choose an unused one in the network"
  }

  /// Why other hosts cannot reach a host at this address; nil if they can.
  public static func unusable(_ ip: IPAddress) -> String? {
    if ip.isLoopback { return "other hosts cannot reach a loopback address: `ip -brief address` shows the real ones" }
    return ip.isUnicast ? nil : "that is a multicast or reserved address"
  }

  private static func hint(for first: String, followedBy rest: [String]) -> String? {
    if rest[0] == "dev" { return "name the interface in a mapping: {address: ADDRESS, interface: NAME}" }
    if rest[0] == "label" { return "name the label in a mapping: {address: ADDRESS, label: NAME}" }
    if let mask = rest.first(where: { $0.hasPrefix("255.") }),
      let address = InterfaceAddress("\(first.prefix { $0 != "/" })/\(mask)")
    {
      return "write '\(address)', with the prefix length in place of the netmask"
    }
    if InterfaceAddress(first + rest.joined()) != nil { return "remove the blank" }
    return IPAddress(rest[0].prefix { $0 != "/" }) == nil ? nil : "separate the addresses with commas"
  }
}
