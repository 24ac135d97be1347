// Makes valid names for the cluster file of the names in keepalived.conf, which may have any character.

import Configuration

extension Name {
  /// Replaces the characters that the cluster file does not allow, and adds a number if the name is taken.
  init(cleaning text: String, unlike taken: [Name] = []) {
    // A name has at most 64 characters. The rest is room for the prefix and the number.
    let maxStemLength = 58
    let stem = String(text.prefix(maxStemLength).map { $0.isAllowedInName ? $0 : "-" })
    for number in 1... {
      let candidate = number == 1 ? stem : "\(stem)-\(number)"
      // The prefix "x" repairs a name that does not begin with a letter or a digit.
      if let name = Name(candidate) ?? Name("x" + candidate), !taken.contains(name) {
        self = name
        return
      }
    }
    preconditionFailure("the numbers do not end")
  }
}

extension Character {
  fileprivate var isAllowedInName: Bool {
    guard isASCII else { return false }
    return isLetter || isNumber || ".-_".contains(self)
  }
}
