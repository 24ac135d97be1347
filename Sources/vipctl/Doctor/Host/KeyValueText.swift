// Reads lines such as `key=value`, which systemd, NetworkManager, and the kernel print.

extension String {
  /// The last value of this key, without spaces around it, and in lower case unless it is a path. Nil if it is missing
  /// or empty.
  func value(of key: String) -> String? {
    split(separator: "\n").compactMap { line -> String? in
      guard let (_, name, value) = line.wholeMatch(of: keyAndValue)?.output, name == key
      else { return nil }
      return value.hasPrefix("/") ? String(value) : value.lowercased()
    }.last
  }
}

private nonisolated(unsafe) let keyAndValue: Regex<(Substring, Substring, Substring)> =
  #/\s*([^=:]*?)\s*[=:]\s*(\S.*?)\s*/#
