// Turns text from a script or from the system into one line for a status table or a log.

/// `text` as printable words without terminal escapes, cut to `limit` characters.
public func oneLine(_ text: String, limit: Int = 200) -> String {
  let text = text.unicodeScalars.contains("\u{1B}") ? text.replacing(escapeSequence, with: "") : text
  let line = printable(text).hidingPasswords.split(separator: " ").joined(separator: " ")
  return line.count <= limit ? line : String(line.prefix(limit - 1)) + "…"
}

/// The last line of `bytes` that has something to show, or nil.
public func lastLine(of bytes: some Collection<UInt8>) -> String? {
  let lines = bytes.split { byte in byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r") }
  for line in lines.reversed() {
    let text = oneLine(String(decoding: line, as: UTF8.self))
    if !text.isEmpty { return text }
  }
  return nil
}

/// Terminal escape sequences (ECMA-48): CSI, such as colors; strings, such as window titles; and ESC with one other
/// character.
private nonisolated(unsafe) let escapeSequence =
  #/\x1B(?:\[[^@-~]*[@-~]?|[\]P_^X][^\x07\x1B]*(?:\x07|\x1B\\)?|.)?/#.matchingSemantics(.unicodeScalar)
