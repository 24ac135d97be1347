/// The content of a file with a key, a password, a token, or a weight, without what editors and shells add to it.
///
/// A byte order mark, a carriage return, or a blank is invisible, and would make two copies of a secret differ.
public struct SavedValue: Sendable {
  private static let byteOrderMark: [UInt8] = Array("\u{feff}".utf8)
  private static let lineBreaks: [UInt8] = Array("\r\n".utf8)
  private static let blanks: [UInt8] = Array(" \t".utf8)

  /// All lines, without a byte order mark, the blanks around them, and the line breaks at their end.
  public let bytes: [UInt8]

  public init(_ content: [UInt8]) {
    // A signing key may be binary. Bytes that look like blanks are then a part of it.
    let isText = String(validating: content, as: UTF8.self) != nil
    let padding = isText ? Self.blanks : []
    var rest = content.trimmingPrefix(Self.byteOrderMark).drop(while: padding.contains)
    while let last = rest.last, padding.contains(last) || Self.lineBreaks.contains(last) { rest.removeLast() }
    bytes = Array(rest)
  }

  /// Why the value is no text; nil if it is.
  public var flaw: String? { bytes.contains(0) ? "it has zero bytes, as UTF-16 does; save it as UTF-8" : nil }

  public var text: String { String(decoding: bytes, as: UTF8.self) }

  /// The first line, without the blanks around it.
  public var firstLine: String { SavedValue(Array(bytes.prefix { !Self.lineBreaks.contains($0) })).text }
}
