import Configuration
import Testing
import TextOutput

/// URLs in trackers: what the server is told, and what people are shown.
@Suite("URLs of trackers")
struct URLTests {
  private func outcome(_ tracker: String) -> ClusterFile.Outcome {
    ClusterFile.parse(text: clusterFile(trackers: "trackers: {docker: {\(tracker)}}"), fileName: "test")
  }

  @Test(
    "The Host header has a port only if it is not the scheme's default",
    arguments: [
      ("http://localhost/", "localhost"), ("https://localhost:443/", "localhost"),
      ("http://localhost:443/", "localhost:443"),
      ("http://[::1]/", "[::1]"), ("http://web_traefik.local./", "web_traefik.local."),
    ])
  func authority(url: String, expected: String) throws {
    let kind = try outcome("http: '\(url)'").get().trackers[0].kind
    let authority = if case .http(let check) = kind { check.authority } else { "" }
    #expect(authority == expected)
  }

  @Test(
    "check shows no password, neither in an error nor in its summary",
    arguments: ["http: 'http://admin:s3cret@localhost/'", "script: [/usr/bin/curl, 'http://admin:s3cret@localhost/']"])
  func password(tracker: String) {
    let text = CheckReport(outcome(tracker)).text()
    #expect(text.contains("http://admin:******@localhost/") && !text.contains("s3cret"), "\(text)")
    #expect(!"\(outcome(tracker).diagnostics)".contains("s3cret"))
  }

  @Test(arguments: [
    ("http://u:a/b@host/", "http://u:***@host/"), ("http://me@x.org:abc@host", "http://me@x.org:***@host"),
    ("http://host:80/a@b", "http://host:80/a@b"),
  ])
  func unusualPassword(url: String, shown: String) { #expect(url.hidingPasswords == shown) }

  @Test(
    "An error names the wrong part of a URL",
    arguments: [
      ("http://<host>/", "valid host"), ("http://127.0.0.1,8080/", "valid host"), ("http://::1/", "valid host"),
      ("http://localhost:80800/", "port from 1"), ("http://[fe80::1%eth0]:80/", "IPv6 zone"),
    ])
  func wrongPart(url: String, words: String) {
    let result = outcome("http: '\(url)'")
    #expect(result.configuration == nil && result.diagnostics.map { $0.message.contains(words) } == [true])
  }
}
