/// A 48-bit link-layer address.
public struct MACAddress: Sendable, Hashable {
  /// The six bytes, in the order in which a frame has them.
  public let bytes: [UInt8]

  /// Reads six bytes; nil for any other count.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 6 else { return nil }
    self.bytes = bytes
  }

  private init(repeating byte: UInt8) { bytes = Array(repeating: byte, count: 6) }

  /// ff:ff:ff:ff:ff:ff
  public static let broadcast = MACAddress(repeating: 0xff)
}

extension MACAddress: CustomStringConvertible {
  public var description: String { bytes.map(\.hexadecimal).joined(separator: ":") }
}
