// Escapes text for use inside a URL.

import NetworkTypes

extension String {
  /// The text with each UTF-8 byte as `%XX`, except for the unreserved characters of RFC 3986 §2.3 and those in
  /// `allowed`.
  public func percentEncoded(except allowed: String = "") -> String {
    let plainSymbols = "-._~" + allowed
    var encoded = ""
    for byte in utf8 {
      let character = Character(Unicode.Scalar(byte))
      let isAlphanumeric = character.isLetter || character.isNumber
      let isASCIIAlphanumeric = character.isASCII && isAlphanumeric
      if isASCIIAlphanumeric || plainSymbols.contains(character) {
        encoded.append(character)
      } else {
        encoded += "%" + byte.hexadecimal.uppercased()
      }
    }
    return encoded
  }
}
