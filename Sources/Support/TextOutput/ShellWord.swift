// Quotes names from files and from other hosts in the commands that vipctl prints.

extension String {
  /// This string as one word for a shell, in quotes if necessary.
  public var shellWord: String {
    let isPlain = !isEmpty && unicodeScalars.allSatisfy { Self.plain.contains($0) }
    if isPlain { return self }
    // A quote and a combining mark are one `Character`, but the shell still sees the quote.
    let escaped = unicodeScalars.map { scalar in scalar == "'" ? #"'\''"# : String(scalar) }.joined()
    return "'\(escaped)'"
  }

  private static let plain = Set(
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:=@%+,".unicodeScalars)
}
