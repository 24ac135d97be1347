import ConfigurationFiles
import HostTools
import Testing

/// Keys, passwords, tokens, and weights, as editors save them.
struct SavedSecretTests {
  private static let key = String(repeating: "0123456789abcdef", count: 4)

  @Test(
    "A byte order mark, line ends, and blanks change no value",
    arguments: [("", ""), ("", "\n"), ("", "\r\n"), ("\u{feff}", "\r\n\r\n"), (" ", " \t\n")])
  func padding(before: String, after: String) throws {
    func saved(_ value: String) -> [UInt8] { Array((before + value + after).utf8) }
    #expect(try Secret.password(in: saved("abc 1234")).text == "abc 1234")
    #expect(try Secret.clusterKeys(in: saved(Self.key)).sealing.hexadecimal == Self.key)
    #expect(try Secret.signingKey(in: saved(Self.key)) == Array(Self.key.utf8))
    #expect(SavedValue(saved("T1/B2 \r\nnote")).firstLine == "T1/B2")
    #expect(SavedValue(saved("-5")).text == "-5")
  }

  @Test("UTF-16 is named as the cause")
  func utf16() {
    let saved: [UInt8] = [0xff, 0xfe, 0x61, 0, 0x62, 0]
    let password = #expect(throws: Secret.Flaw.self) { try Secret.password(in: saved) }
    let key = #expect(throws: Secret.Flaw.self) { try Secret.clusterKeys(in: saved) }
    #expect(password?.text.contains("UTF-16") == true && key?.text.contains("UTF-16") == true)
  }

  @Test("A binary signing key loses only the line breaks at its end")
  func binaryKey() throws {
    let key: [UInt8] = [0x20, 0x0a] + Array(repeating: 0xff, count: 29) + [0x20]
    #expect(try Secret.signingKey(in: key + [0x0a]) == key)
  }
}
