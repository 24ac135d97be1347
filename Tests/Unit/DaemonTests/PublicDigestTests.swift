import Configuration
import Peers
import Testing

@testable import Daemon
@testable import Status

/// The digests on the TCP port show whether files differ, and allow no test of a guessed secret.
@Suite(.timeLimit(.minutes(2)))
struct PublicDigestTests {
  private func shown(_ digest: String, keyDigit: String) throws -> String {
    let key = try #require(ClusterKey(hexadecimal: String(repeating: keyDigit, count: 64)))
    var status = NodeStatus.sample
    status.configuration.digest = digest
    let report = NodeReport(version: "0.11.6", digest: digest, health: NodeHealth(isHealthy: true))
    status.nodes = [ClusterNodeStatus(node: "b", lastReport: nil, report: report, alive: true)]
    let result = PublicDigest.keyed(key).applied(to: status)
    #expect(result.nodes[0].report?.digest == result.configuration.digest)
    return result.configuration.digest
  }

  @Test("With a cluster key, the digests depend on the file and on that key")
  func keyed() throws {
    let digest = try shown("a1", keyDigit: "0")
    #expect(try digest == shown("a1", keyDigit: "0"))
    #expect(try digest != shown("b2", keyDigit: "0"))
    #expect(try digest != shown("a1", keyDigit: "1"))
  }

  @Test("Without a key, the digest depends on the settings, but on no secret")
  func keyless() throws {
    let text = """
      cluster: c
      nodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}]
      trackers: {t: {script: [/bin/check, s3cret], fall: 3}, u: {http: 'http://127.0.0.1/s3cret'}}
      virtual_routers:
        - {name: r, vrid: 1, addresses: [10.0.0.9/24], version: 2, password: s3cret, track: [t, u],
           notify: [/bin/hook, s3cret], verify: {http: 'http://a/s3cret'}}
      alerts: [{http: {url: 'https://s3cret.example/s3cret'}}]
      """
    func digest(_ text: String) throws -> String {
      try ClusterFile.parse(text: text, fileName: "f").get().digestWithoutSecrets
    }
    #expect(try digest(text) == digest(text.replacing("s3cret", with: "other")))
    for (old, new) in [("vrid: 1", "vrid: 2"), ("fall: 3", "fall: 4"), ("10.0.0.2", "10.0.0.3")] {
      #expect(try digest(text) != digest(text.replacing(old, with: new)))
    }
  }

  @Test("Only the Unix socket shows the file's own hash", arguments: [ControlTransport.unix, .tcp])
  func transports(transport: ControlTransport) async throws {
    try await withServer { server in
      for path in ["/v1/status", "/metrics"] {
        let client = try await server.connect(transport)
        client.send("GET \(path) HTTP/1.0\r\n\r\n")
        let answer = try await client.everything()
        #expect(answer.contains("a1b2") == (transport == .unix) && answer.contains("c3d4") == (transport == .tcp))
      }
    }
  }
}
