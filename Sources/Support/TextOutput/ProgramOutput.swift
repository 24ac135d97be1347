// The output of scripts and of checked services in vipd's messages. It may contain anything, such as a password, so not everyone who may read the status may
// read it. It reaches the status, events, the history, and other nodes inside of sentences. Its quotation marks show where it is.

import Glibc

public enum ProgramOutput {
  /// `“connection refused”`
  public static func quoted(_ line: String) -> String {
    let scalars = line.unicodeScalars.map { scalar in scalar == "“" || scalar == "”" ? "'" : scalar }
    return "“\(String(String.UnicodeScalarView(scalars)))”"
  }

  /// The document with `“…”` in place of each output.
  ///
  /// A message that was shortened may lack the closing mark. The output then ends with its line, or with its string.
  ///
  /// - Parameter hasStrings: whether messages are in double quotes, with backslash escapes, as in JSON and in Prometheus's labels.
  public static func hidden(in document: [UInt8], hasStrings: Bool) -> [UInt8] {
    let (opening, closing) = (Array("“".utf8), Array("”".utf8))
    guard memchr(document, CInt(opening[0]), document.count) != nil else { return document }
    var (shown, rest) = ([UInt8](), document[...])
    while let mark = rest.firstRange(of: opening) {
      shown += rest[..<mark.lowerBound] + Array("“…”".utf8)
      rest = rest[mark.upperBound...]
      while let byte = rest.first, !rest.starts(with: closing) {
        if byte == UInt8(ascii: "\n") || hasStrings && byte == UInt8(ascii: "\"") { break }
        rest = rest.dropFirst(hasStrings && byte == UInt8(ascii: "\\") ? 2 : 1)
      }
      if rest.starts(with: closing) { rest = rest.dropFirst(closing.count) }
    }
    return shown + rest
  }
}
