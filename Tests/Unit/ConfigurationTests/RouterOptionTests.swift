import Configuration
import Testing

/// Keys of a virtual router that are wrong, or do not go together.
@Suite struct RouterOptionTests {
  @Test(
    "An invalid `verify` is reported",
    arguments: [
      ("verify: {}", "one of 'tcp', 'http'"), ("verify: {tcp: 0}", "65535"),
      ("verify: {http: {url: 'http://a/', socket: /run/a}}", "remove 'socket'"),
    ])
  func message(keys: String, expected: String) {
    let text = """
      cluster: test
      nodes: [{name: a, address: 10.0.0.1, priority: 200}, {name: b, address: 10.0.0.2, priority: 100}]
      virtual_routers: [{name: web, vrid: 12, addresses: [10.0.0.9/24], \(keys)}]
      """
    let messages = ClusterFile.parse(text: text, fileName: "test.yaml").diagnostics.map(\.description)
    #expect(messages.contains { $0.contains(expected) }, "\(messages)")
  }
}
