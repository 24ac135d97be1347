/// A character that word processors and web pages put in place of a quote or a space. To YAML it is a letter, so it
/// would silently become a part of a name or an argument.
public struct PastedCharacter {
  private let scalar: Unicode.Scalar
  public let name: String
  private let hint: String

  /// Nil for all other characters, including the apostrophe (U+2019), and the joiners that emoji and some scripts need.
  public init?(_ scalar: Unicode.Scalar) {
    self.scalar = scalar
    switch scalar.value {
    case 0xab, 0xbb, 0x2018, 0x201a...0x201f, 0x2039, 0x203a:
      name = "a typographic quote"
      hint = "use straight quotes (\" or '); to keep the character, put the whole value in straight quotes"
    case 0xa0, 0x2007, 0x202f:
      name = "a no-break space"
      hint = "replace each one with an ordinary space"
    case 0x2000...0x200a, 0x205f, 0x3000:
      name = "a typographic space"
      hint = "replace each one with an ordinary space"
    case 0xad, 0x200b, 0x200e, 0x200f, 0x202a...0x202e, 0x2060, 0x2066...0x2069:
      name = "an invisible character"
      hint = "delete it, or type the line again"
    default:
      return nil
    }
  }

  func error(at position: SourcePosition) -> Diagnostics {
    let digits = String(scalar.value, radix: 16, uppercase: true)
    let code = "U+" + String(repeating: "0", count: 4 - digits.count) + digits
    return Diagnostics("\(name) (\(code)) is not allowed outside quotes", at: position, hint: hint)
  }
}
