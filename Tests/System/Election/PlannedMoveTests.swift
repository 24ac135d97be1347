import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Planned moves, while a client opens a thousand connections per second.
@Suite("Planned moves", .runsClusters, .printsDaemonLogs)
struct PlannedMoveTests {
  @Test("Planned moves there and back while clients connect: no connection is refused or lost")
  func moves() async throws {
    try await Cluster.with(ClusterFile(interval: "1s").keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      for _ in 0..<3 {
        #expect(try cluster["n1"].ask("/v1/drain", method: "POST").status == 200)
        try await client.waitForAnswer(from: "n2", for: .milliseconds(50))
        #expect(try cluster["n1"].ask("/v1/resume", method: "POST").status == 200)
        try await client.waitForAnswer(from: "n1", for: .milliseconds(50))
      }
      #expect(client.stop().failures == [:])
    }
  }

  @Test("With a default file, a drain, a resume, and a stop break only the requests that are under way")
  func defaultFile() async throws {
    var file = ClusterFile()
    file.priorities = nil
    try await Cluster.with(file) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove(losesNothing: true) { try cluster.command("drain", on: "n1") }
      try await cluster.expectMove(from: "n2", to: "n1", losesNothing: true) { try cluster.command("resume", on: "n1") }
      try await cluster.expectMove(losesNothing: true) { try await cluster.stop("n1") }
    }
  }

  @Test("A vipd that stops without open connections leaves nothing behind")
  func stop() async throws {
    try await Cluster.with(ClusterFile(interval: "1s").keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.stop("n1")
      let rest = try cluster["n1"].run("sh", ["-c", "nft list tables; ip address; ip rule; ip route show table all"])
        .output
      #expect(!rest.contains("vipd") && !rest.contains(Cluster.address), "\(rest)")
    }
  }
}
