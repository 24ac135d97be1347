// Keeps the password of a URL or a command out of messages, which people paste into tickets and chats.

extension String {
  /// The text with a `*` for each character of a password in `scheme://user:password@host`, so that columns stay where
  /// they are.
  public var hidingPasswords: String {
    guard contains("@") else { return self }
    // The user may be an e-mail address, and the password may contain a slash. Digits before a slash are a port.
    return replacing(#/(://[^\s:/]*:)(?!\d+/)([^\s'"]*)@/#) { match in
      let (_, beforePassword, password) = match.output
      return beforePassword + String(repeating: "*", count: password.count) + "@"
    }
  }

  /// A program's path up to its first whitespace, with `…` for the rest. If a command lacks a comma, as in
  /// `[/usr/bin/mysqladmin -psecret]`, the rest is its arguments.
  public var hidingArguments: String {
    guard let cut = unicodeScalars.firstIndex(where: \.properties.isWhitespace) else { return self }
    return String(unicodeScalars[..<cut]) + "…"
  }
}
