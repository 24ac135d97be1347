import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A wrong address in a cluster file takes nothing from clients, or from another host.
@Suite("Mistyped and retired addresses", .secondTier, .runsClusters, .printsDaemonLogs)
struct MistypedAddressTests {
  @Test("A replaced address is refused until a peer has that file, and all nodes' histories have each file")
  func replacement() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try cluster.command("wait", on: "n1")
      try cluster.write(ClusterFile(addresses: ["10.0.10.19/24"], more: ["notify: {run: [/bin/true, s3cret]}"]))
      for node in ["n1", "n2"] {
        let refusal = try cluster.vipctl("reload", on: node)
        #expect(
          refusal.status == .exited(1) && refusal.output.contains("10.0.10.19 would replace 10.0.10.39"), "\(refusal)")
      }
      try cluster.command("reload", "--force", on: "n1")
      try await cluster.wait(until: "n2 knows of that file") {
        try cluster.vipctl("history", on: "n2").output.contains("new file on n1")
      }
      try cluster.command("reload", on: "n2")

      try cluster.write(text: cluster.fileText + "# a comment\n")
      try await cluster.restart("n2")
      try await cluster.wait(until: "the history has all three") {
        try cluster.vipctl("history", "--json", on: "n2").output.ranges(of: "file_on").count == 3
      }
      let history = try cluster.vipctl("history", "--json", on: "n2").output
      for words in [
        "forced; ", "removed 10.0.10.39/24", "10.0.10.39 will stop answering", "started with a changed file",
      ] {
        #expect(history.replacing("\\/", with: "/").contains(words), "\(history)")
      }
      #expect(!history.contains("s3cret"))
    }
  }

  @Test("An address in no network is refused. If it is forced, it has never answered, and so demotes nobody")
  func farAddress() async throws {
    var file = ClusterFile(more: ["verify: {tcp: 80, failover: true}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      for node in cluster.testbed.nodes { try node.perform("ip route add default via 10.0.10.250") }
      file.routers[0].addresses = ["10.0.10.39/24", "10.0.11.12/24"]
      try cluster.write(file)
      #expect(
        try cluster.vipctl("reload", on: "n2").output.contains("no interface of n2 is in the network of 10.0.11.12/24"))
      try cluster.command("reload", "--force", on: "n2")
      try await cluster.wait(until: "n2 has reached the old address with the new file") {
        try cluster.router(on: "n2").reachability?.hasSucceeded == true
      }
      try cluster.command("reload", "--force", on: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "no running node has ever reached the address")
      #expect(cluster["n1"].holds(Cluster.address))
    }
  }

  @Test(
    "A node that returns with an old file leaves a retired address to its new owner",
    arguments: [false, true])
  func retiredAddress(isOwnRouter: Bool) async throws {
    var old = ClusterFile(addresses: isOwnRouter ? ["10.0.10.39/24"] : ["10.0.10.39/24", "10.0.10.40/24"])
    if isOwnRouter { old.routers.append(.init(name: "two", vrid: 13, addresses: ["10.0.10.40/24"])) }
    try await Cluster.with(old, on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let oldText = cluster.fileText
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      try cluster.write(ClusterFile())
      try cluster.command("reload", on: "n2")
      try await cluster.wait(until: "no node has it") { !cluster["n2"].holds("10.0.10.40") }
      try cluster.testbed.client.perform("ip address add 10.0.10.40/24 dev eth0")

      try cluster.start("n1", running: .vipd(file: oldText))
      try await cluster.awaitStatus(on: "n2", saying: "leaves out 10.0.10.40")
      try await cluster.holder(is: "n1")
      #expect(!cluster["n1"].holds("10.0.10.40"))
      try cluster.testbed.client.perform("ip address del 10.0.10.40/24 dev eth0")
      try await cluster.wait(until: "n1 takes the free address") { cluster["n1"].holds("10.0.10.40") }
    }
  }
}
