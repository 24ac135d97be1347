// Hexadecimal numbers of a fixed width.

extension UnsignedInteger {
  /// The number in lowercase, with two digits for each byte of its type.
  public var hexadecimal: String {
    let digits = String(self, radix: 16)
    return String(repeating: "0", count: bitWidth / 4 - digits.count) + digits
  }
}
