/// Explains why a text that looks like a valid value is none. Its hints never quote the text, which may be a secret.
public enum TypingMistake {
  static let fullWidthColon: Unicode.Scalar = "\u{ff1a}"
  static let colonHint: String = "replace the full-width colon (U+FF1A) with ':' and a space"

  /// What to write instead; nil if the text has none of these mistakes.
  public static func hint(for text: some StringProtocol) -> String? {
    if text.unicodeScalars.contains(fullWidthColon) { return colonHint }
    if text.unicodeScalars.contains(where: { (0xff01...0xff5e).contains($0.value) }) {
      return "it has a full-width character: type it again in ASCII"
    }
    let numbers: [Substring] = String(text).split { "./".contains($0) }
    guard numbers.allSatisfy({ Int($0) != nil }) else { return nil }
    let isFraction: Bool = numbers.count == 2
    if !isFraction, numbers.contains(where: { $0.contains(/^[+-]?0\d/) }) {
      return "remove the leading zeros, which some programs read as octal"
    }
    return nil
  }
}
