import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Signing is introduced in a running cluster, and its key is replaced, one node after the other.
@Suite("Signing", .secondTier, .runsClusters, .printsDaemonLogs)
struct SigningTests {
  @Test("The guide's commands leave one private key, even if they are typed in /etc/vipd")
  func recipe() async throws {
    let page = try #require(try DocumentationPage.all().first { $0.name == "Keys.md" })
    let commands = try DocumentationPage.block(of: page.name, with: "/etc/vipd/signing-key)")
    try await Testbed.with(PageReader.Environment.nginx.layout) { testbed in
      let reader = try PageReader(testbed, .nginx)
      try await reader.prepare()
      for node in testbed.nodes { try node.perform("rm -rf /etc/vipd", "mkdir /etc/vipd") }
      try await reader.type(
        .init(line: 1, host: "web1", text: "set -e; cd /etc/vipd\n\(commands)", output: []), of: page)
      let key = try testbed["web1"].shell("cd /etc/vipd; stat --format '%n %U %a' *; cat *")
      #expect(key.wholeMatch(of: /signing-key vipd 600\nhex:[0-9a-f]{64}\n/) != nil, "\(key)")
    }
  }

  @Test("Signing is turned on, and its key is replaced, without a move")
  func rotation() async throws {
    let file = ClusterFile(interval: "500ms", addresses: ["10.0.10.39/24", "fd10::39/64"])
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let plain = cluster.fileText
      let (old, new) = ("1: correct-horse-battery-staple-0001", "2: {file: /run/rehearsal/key}")
      try cluster.write(text: plain + "signing: {keys: {\(new)}}\n")
      #expect(
        try cluster["n1"].ask("/v1/reload", method: "POST").text.contains(
          "signing: key 2: /run/rehearsal/key: no such file"))
      for node in cluster.testbed.nodes {
        try node.write("hex:\(String(repeating: "5a", count: 32))\n", toRun: "rehearsal/key")
      }

      for (step, key) in [
        ("{\(old)}, mode: receive-only", nil), ("{\(old)}, mode: permissive", 1), ("{\(old)}", 1),
        ("{\(old), \(new)}, active: 1", 1),
        ("{\(old), \(new)}, active: 2", 2), ("{\(new)}", 2),
      ] {
        try cluster.write(text: plain + "signing: {keys: \(step)}\n")
        for (node, other) in [("n1", "n2"), ("n2", "n1")] {
          try #require(try cluster[node].ask("/v1/reload", method: "POST").status == 200)
          try await cluster.wait(until: "\(other) has a report and a hello of \(node) after \(step)") {
            let status = try cluster.status(other)
            return try status.peers.allSatisfy { $0.key == key }
              && status.nodes.first { $0.node == node }?.report?.digest == cluster.status(node).configuration.digest
          }
        }
      }
      cluster.expectUndisturbed(client)
      #expect(try cluster.status("n2").virtualRouters.allSatisfy { $0.discarded.values.allSatisfy { $0 == 0 } })
      #expect(
        try cluster["n1"].run(Programs.beside("vipctl"), ["status", "--details"]).output.contains("signs with key 2"))
    }
  }
}
