// A 48-bit link-layer address.

public struct MACAddress: Sendable, Hashable {
  /// Always six.
  public let bytes: [UInt8]

  /// Nil unless there are six bytes.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 6 else { return nil }
    self.bytes = bytes
  }

  private init(repeating byte: UInt8) { bytes = Array(repeating: byte, count: 6) }

  /// ff:ff:ff:ff:ff:ff
  public static let broadcast = MACAddress(repeating: 0xff)
}

extension MACAddress: CustomStringConvertible {
  public var description: String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined(separator: ":")
  }
}
