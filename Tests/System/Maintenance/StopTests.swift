import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A planned stop: the holder serves until the successor takes over.
@Suite("Stopping", .runsClusters, .printsDaemonLogs)
struct StopTests {
  @Test("SIGTERM: the holder serves until the successor has the address, and no request is lost")
  func nothingIsLost() async throws {
    try await Cluster.with(ClusterFile(interval: "1s").keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove(losesNothing: true) { try cluster.daemon("n1").terminate() }
      #expect(try cluster.router(on: "n2").reason.contains("n1 (10.0.10.31) released the role"))
      #expect(try await cluster.daemon("n1").wait().isSuccess)
    }
  }

  @Test("Stopping a Backup Router moves nothing")
  func backup() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let transitions = try cluster.router(on: "n1").transitions
      try await cluster.stop("n2")
      try await cluster.stop("n3")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(500))
      cluster.expectUndisturbed(client)
      #expect(try cluster.router(on: "n1").transitions == transitions)
    }
  }
}
