import NetworkTypes
import Testing

@Suite struct HostAndPortTests {
  @Test(
    arguments: [
      ("web", "web", false, nil), ("web:80", "web", false, "80"), ("web:", "web", false, ""),
      ("[::1]", "::1", true, nil), ("[::1]:80", "::1", true, "80"), ("[::1]:x", "::1", true, "x"),
      ("::1", "::1", false, nil), ("[::1", "[::1", false, nil), ("[::1]80", "[::1]80", false, nil),
    ] as [(String, String, Bool, String?)])
  func splits(text: String, host: String, isInBrackets: Bool, port: String?) {
    let parts = HostAndPort.split(text[...])
    #expect(parts.host == host)
    #expect(parts.isInBrackets == isInBrackets)
    #expect(parts.port == port?[...])
  }

  @Test func writesIPv6InBrackets() {
    #expect(HostAndPort(host: "::1", port: 80).description == "[::1]:80")
    #expect(HostAndPort(host: "10.0.0.1", port: 80).description == "10.0.0.1:80")
  }
}
