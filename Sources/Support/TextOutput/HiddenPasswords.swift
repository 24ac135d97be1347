// Keeps the password of a URL or a command out of messages, which people paste into tickets and chats.

extension String {
  /// The text with a `*` for each character of a password in `scheme://user:password@host`, so that columns stay where
  /// they are.
  public var hidingPasswords: String {
    guard contains("@") else { return self }
    // One pass, because a regular expression needs quadratic time for a line with many URLs.
    var text = Array(self)
    var isInUser = false
    var passwordStart: Int?
    for (index, character) in enumerated() {
      // The user may be an e-mail address, and the password may contain a slash or an `@`.
      if character == ":", isInUser, passwordStart == nil, !text[(index + 1)...].beginsWithPort {
        passwordStart = index + 1
      } else if character == "@", let start = passwordStart {
        for hidden in start..<index { text[hidden] = "*" }
        passwordStart = index
      } else if character.isWhitespace || character == "'" || character == "\"" {
        passwordStart = nil
      }
      let endsUser = character.isWhitespace || character == ":" || character == "/"
      if endsUser { isInUser = index >= 2 && text[(index - 2)...].starts(with: "://") }
    }
    return String(text)
  }

  /// A program's path up to its first whitespace, with `…` for the rest. If a command lacks a comma, as in
  /// `[/usr/bin/mysqladmin -psecret]`, the rest is its arguments.
  public var hidingArguments: String {
    guard let cut = unicodeScalars.firstIndex(where: \.properties.isWhitespace) else { return self }
    return String(unicodeScalars[..<cut]) + "…"
  }
}

extension ArraySlice<Character> {
  /// Digits before a slash are a port, and not the beginning of a password.
  fileprivate var beginsWithPort: Bool { first?.isNumber == true && drop(while: \.isNumber).first == "/" }
}
