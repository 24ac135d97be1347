import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The live page says the same as the commands, in each kind of outage.
@Suite("The verdict on the live page", .serialized, .secondTier, .runsClusters, .printsDaemonLogs)
struct LiveVerdictTests {
  @Test("The holder dies")
  func deadHost() async throws {
    try await withOpenPage { cluster, browser in
      try cluster.testbed.killHost(cluster["web1"])
      try await cluster.holder(of: "ingress", is: "web2")
      let screen = try ShopFixture.vipctl("status", on: "web2", cluster).output
      #expect(!screen.contains("at the same time"), "\(screen)")
      try await ShopFixture.read(
        "host-dead", on: "web2", ["web1: it stopped answering", "shop: WARNING", "10.0.10.39 healthy ingress web2"],
        not: ["same time"], probe: 1, cluster, browser)
      try await cluster.wait(until: "web3 knows the move") {
        try ShopFixture.vipctl("history", on: "web3", cluster).output.screenWords.contains(
          "web1 → web2 web1 stopped answering")
      }
    }
  }

  @Test("The dead holder returns")
  func returnedHost() async throws {
    try await withOpenPage { cluster, browser in
      try cluster.testbed.killHost(cluster["web1"])
      try await cluster.holder(of: "ingress", is: "web2")
      try cluster.testbed.bootHost(cluster["web1"])
      try await cluster["web1"].startHTTPService()
      try cluster.start("web1")
      try await cluster.holder(of: "ingress", is: "web1")
      try await ShopFixture.read("returned", on: "web2", ["shop: OK"], not: ["claimed"], probe: 0, cluster)
      try await eventually("the page drops its warning") { try browser?.text().contains("WARNING") != true }
    }
  }

  @Test("The holder is drained")
  func drained() async throws {
    try await withOpenPage { cluster, browser in
      #expect(try ShopFixture.vipctl("drain", on: "web1", cluster).status.isSuccess)
      try await ShopFixture.read(
        "drained", on: "web3",
        [
          "web1: drained by an admin (`vipctl resume` there when its maintenance is over)",
          "10.0.10.39 healthy ingress web2",
        ],
        probe: 1, cluster, browser)
      try await cluster.wait(until: "web3 knows the move") {
        try ShopFixture.vipctl("history", on: "web3", cluster).output.screenWords.contains(
          "web1 → web2 an admin drained web1")
      }
    }
  }

  @Test("All nodes are drained")
  func allDrained() async throws {
    try await withOpenPage { cluster, browser in
      try cluster.command("drain", on: "web1")
      for node in ["web1", "web2"] {
        #expect(try ShopFixture.vipctl("drain", "--force", on: node, cluster).status.isSuccess)
      }
      let last = try ShopFixture.vipctl("drain", "--force", on: "web3", cluster)
      #expect(!last.status.isSuccess && last.output.screenWords.contains("no node holds it now"), "\(last)")
      try await ShopFixture.read(
        "all-drained", on: "web2",
        [
          "no node holds it: every node is drained (`vipctl resume` on one of them)",
          "shop: CRITICAL: 2 addresses are not held",
        ],
        probe: 2, cluster, browser)
      let doctor = try ShopFixture.vipctl("doctor", "--listen", "0", on: "web2", cluster).output.screenWords
      #expect(doctor.contains("every node is drained"), "\(doctor)")
      for node in ["web1", "web2", "web3"] {
        #expect(try ShopFixture.vipctl("resume", on: node, cluster).status.isSuccess)
      }
      try await cluster.holder(of: "ingress", is: "web1")
    }
  }

  @Test("A standby's proxy fails")
  func failedProxy() async throws {
    try await withOpenPage { cluster, browser in
      // `mail` does not need the proxy.
      let rules = "table inet t { chain c { type filter hook input priority 0; iif lo tcp dport 80 reject; }; }"
      #expect(try cluster["web2"].run("nft", ["-f", "-"], input: rules).status.isSuccess)
      try await ShopFixture.read(
        "proxy-dead", on: "web3",
        [
          "WARNING: the health check proxy fails on web2", "web2: proxy fails: ",
          "mail web1 * web2, ready",
          "ingress web1 * web3, ready",
        ],
        probe: 1, cluster, browser)
    }
  }

  @Test("A standby's vipd is stopped")
  func stopped() async throws {
    try await withHealthyShop { cluster in
      try await cluster.stop("web3")
      try await ShopFixture.read("stopped", on: "web1", ["web3: vipd was stopped", "shop: WARNING"], probe: 1, cluster)
    }
  }

  @Test("The node that serves the page is unplugged")
  func unplugged() async throws {
    try await withOpenPage { cluster, browser in
      try cluster.testbed.cutLink(of: cluster["web2"])
      try await ShopFixture.read(
        "unplugged", on: "web2",
        ["web2: it is cut off from the other nodes, which may still be serving (ask web1, 10.0.10.31)"],
        not: ["no node holds it"], probe: 2, cluster, browser)
    }
  }

  /// Runs `body` once the status and the probe say that all is well.
  private func withHealthyShop(_ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.with(text: ShopFixture.file, on: ShopFixture.layout) { cluster in
      try await cluster.holder(of: "ingress", is: "web1")
      try await cluster.holder(of: "mail", is: "web1")
      try await ShopFixture.read(
        "fine", on: "web2", ["shop: OK", "10.0.10.39 healthy ingress web1"], probe: 0, cluster)
      try await cluster.wait(until: "all nodes have reported to web2") {
        try cluster.status("web2").nodes.allSatisfy(\.isAlive)
      }
      try await body(cluster)
    }
  }

  /// Opens the page on web2 before the fault, so that it must update itself.
  private func withOpenPage(_ body: (Cluster, Browser?) async throws -> Void) async throws {
    try await withHealthyShop { cluster in
      let browser = Browser.isUnavailable ? nil : try await Browser(on: cluster["web2"])
      try browser?.open("http://127.0.0.1:9112/")
      try await body(cluster, browser)
    }
  }
}
