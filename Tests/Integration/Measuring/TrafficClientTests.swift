import Configuration
import NetworkTypes
import TestTraits
import Testing

@testable import ClusterSupport
@testable import Testbed

@Suite("HTTP service of a node", .secondTier, .runsClusters)
struct AnsweringServiceTests {
  @Test("A request that arrives in pieces is answered when it is complete, and no connection is reset")
  func pieces() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      try await node.startHTTPService()
      let script = """
        exec 3<>/dev/tcp/10.0.10.31/80
        for piece in 'GET / HTTP/1.0\r\n' 'Host: x\r' '\n\r' '\n'; do printf "$piece" >&3; sleep 0.02; done
        cat <&3
        """
      let answer = try testbed.client.run("bash", ["-c", script])
      #expect(answer.status.isSuccess && answer.output.hasSuffix("\r\n\r\nn1\n"), "\(answer)")
    }
  }
}

/// The measuring client and the service that answers it, on real hosts.
@Suite("Traffic client", .secondTier, .runsClusters)
struct TrafficClientTests {
  @Test("Each of thousands of requests gets an answer", arguments: ["10.0.10.31", "fd10::31"])
  func requests(_ address: String) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      try await testbed["n1"].startHTTPService()
      let client = try TrafficClient(from: testbed.client, to: address, deadline: .seconds(10))
      try await client.waitForAnswer(from: "n1")
      try await eventually("2,000 answers") { client.record.answered >= 2000 }
      let record = client.stop()
      #expect(record.failures.isEmpty && record.answered == record.sent)
    }
  }

  @Test("An invalid address is an error")
  func badAddress() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      #expect(throws: TestbedError("n1", cause: "not an IP address")) {
        try TrafficClient(from: testbed.client, to: "n1")
      }
    }
  }
}
