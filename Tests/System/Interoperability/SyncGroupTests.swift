import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A cluster that runs the output of `vipctl convert`. `ConvertTests` in the second tier compares it with keepalived.
@Suite("A converted sync group", .runsClusters, .printsDaemonLogs)
struct SyncGroupTests {
  @Test("All addresses of a converted sync group move when one of its links fails")
  func syncGroup() async throws {
    var layout = TestbedLayout.lanAndSwarmNetwork(nodes: 2)
    for index in 0..<2 {
      layout.nodes[index].interfaces[0].addresses = ["10.0.10.3\(index + 1)/24", "fd10::3\(index + 1)/64"]
      layout.nodes[index].interfaces[1].addresses = ["10.0.20.3\(index + 1)/24"]
    }
    let links = layout.nodes[0].interfaces.map(\.name)
    let instances = [
      ("outer", links[0], "10.0.10.39/24"), ("inner", links[1], "10.0.20.39/24"), ("six", links[0], "fd10::39/64"),
    ]
    try await Cluster.with(text: "", on: layout, services: false, daemons: false) { cluster in
      let laptop = cluster.testbed.client
      try laptop.write(
        "vrrp_sync_group G { group { outer inner six } }\ninclude /etc/keepalived/conf.d/*.conf\n", toRun: "k.conf")
      for (name, link, address) in instances {
        try laptop.write(
          "vrrp_instance \(name) {\n interface \(link)\n virtual_router_id 9\n @n1 priority 200\n virtual_ipaddress { \(address) }\n}\n",
          toRun: "conf.d/\(name).conf")
      }
      let question = try laptop.run(
        Programs.beside("vipctl"), ["convert", "n1=/run/k.conf", "n2=/run/k.conf", "-o", "/run/new.yaml"])
      let lines = question.output.split(separator: "\n")
      try #require(lines.count == 2 && question.status == .exited(1), "\(question)")
      #expect(lines[0].contains("never change"))
      let command = lines[1].replacing(/n(.)=IPV(.)_ON_(\w+)/) {
        "n\($0.1)=\($0.2 == "6" ? "fd10::" : $0.3 == links[0] ? "10.0.10." : "10.0.20.")3\($0.1)"
      }
      let answer = try laptop.run(Programs.beside("vipctl"), command.split(separator: " ").dropFirst().map(String.init))
      try #require(answer.status.isSuccess, "\(answer)")

      try cluster.write(text: laptop.run("cat", ["/run/new.yaml"]).output)
      for node in ["n1", "n2"] { try cluster.start(node) }
      for (name, _, _) in instances { try await cluster.holder(of: name, is: "n1") }
      try cluster["n1"].require("ip", ["link", "set", links[1], "down"])
      for (name, _, _) in instances { try await cluster.holder(of: name, is: "n2") }
    }
  }
}
