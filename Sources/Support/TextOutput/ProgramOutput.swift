import Glibc

/// The output of scripts and of checked services in vipd's messages. It may contain anything, such as a password, so
/// not everyone who may read the status may read it. It reaches the status, events, the history, and other nodes inside
/// of sentences. vipd puts the output between “ and ”, so that it can find and hide the output later.
/// The command lines and bodies that a check searches for are marked in the same way.
public enum ProgramOutput {
  private static let openingMark = Array("“".utf8)
  private static let closingMark = Array("”".utf8)

  /// A line of output between quotation marks: `“connection refused”`. Such marks within the line become apostrophes.
  public static func quoted(_ line: String) -> String {
    let scalars = line.unicodeScalars.map { scalar in scalar == "“" || scalar == "”" ? "'" : scalar }
    return "“\(String(String.UnicodeScalarView(scalars)))”"
  }

  /// A sentence with `“…”` in place of each output.
  public static func hidden(in sentence: String) -> String {
    String(decoding: hidden(in: Array(sentence.utf8), hasStrings: false), as: UTF8.self)
  }

  /// The document with `“…”` in place of each output.
  ///
  /// A message that was shortened may lack the closing mark. The output then ends with its line, or with its string.
  ///
  /// - Parameter hasStrings: whether messages are in double quotes, with backslash escapes, as in JSON and in
  ///   Prometheus's labels.
  public static func hidden(in document: [UInt8], hasStrings: Bool) -> [UInt8] {
    var shown: [UInt8] = []
    var rest = document[...]
    while let offset = offset(of: openingMark[0], in: rest) {
      shown += rest.prefix(offset)
      rest = rest.dropFirst(offset)
      if rest.starts(with: openingMark) {
        shown += "“…”".utf8
        rest = droppingOutput(from: rest.dropFirst(openingMark.count), hasStrings: hasStrings)
      } else {
        shown.append(rest.removeFirst())
      }
    }
    return shown + rest
  }

  /// The standard library's `firstRange(of:)` would take a tenth of a second for a full history.
  private static func offset(of byte: UInt8, in bytes: ArraySlice<UInt8>) -> Int? {
    bytes.withUnsafeBytes { buffer in
      guard let start = buffer.baseAddress, let match = memchr(start, CInt(byte), buffer.count) else { return nil }
      return start.distance(to: match)
    }
  }

  /// The bytes after the output with which `bytes` begins, and after its closing mark.
  private static func droppingOutput(from bytes: ArraySlice<UInt8>, hasStrings: Bool) -> ArraySlice<UInt8> {
    var rest = bytes
    while let byte = rest.first {
      if rest.starts(with: closingMark) { return rest.dropFirst(closingMark.count) }
      let endsLine = byte == UInt8(ascii: "\n")
      let endsString = hasStrings && byte == UInt8(ascii: "\"")
      if endsLine || endsString { break }
      let escapesNextByte = hasStrings && byte == UInt8(ascii: "\\")
      rest = rest.dropFirst(escapesNextByte ? 2 : 1)
    }
    return rest
  }
}
