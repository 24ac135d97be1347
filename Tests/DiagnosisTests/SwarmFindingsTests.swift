// What `vipctl doctor` says about a Docker Swarm.

import ClusterConfiguration
import Testing
import TextOutput

@testable import Diagnosis

@Suite("Docker Swarm")
struct SwarmFindingsTests {
  private static func findings(_ facts: SwarmFacts, address: String = "10.0.10.39/24") throws -> [Finding] {
    let text = """
      cluster: a
      nodes: [{name: a, address: 10.0.10.31}, {name: b, address: 10.0.10.32}]
      virtual_routers: [{name: r, vrid: 1, addresses: [\(address)]}]

      """
    let cluster = try ClusterFile.parse(text: text, fileName: "test").get()
    let context = DoctorContext(
      configuration: cluster, file: .init(path: "test", digest: ""), node: cluster.nodes[0],
      interfaces: [], status: nil)
    return SwarmFindings(facts: facts, context: context).findings
  }

  private static func facts(node: String, subnet: String, mode: String) throws -> SwarmFacts {
    func tree(_ text: String) throws -> JSONTree { try JSON.decode(JSONTree.self, from: text.utf8) }
    return try SwarmFacts(
      swarm: tree(#"{"NodeAddr":"\#(node)","Cluster":{"DefaultAddrPool":["10.0.0.0/8"]}}"#),
      services: tree(
        #"[{"Spec":{"Name":"proxy"},"Endpoint":{"Ports":[{"PublishMode":"\#(mode)","PublishedPort":80}]}}]"#),
      networks: tree(#"[{"Name":"web","Driver":"overlay","IPAM":{"Config":[{"Subnet":"\#(subnet)"}]}}]"#))
  }

  @Test("A virtual address as a node's address, an overlay network that includes it, and a port in the routing mesh")
  func problems() throws {
    let findings = try Self.findings(Self.facts(node: "10.0.10.39", subnet: "10.0.10.0/24", mode: "ingress"))
    #expect(findings.map(\.severity) == [.error, .warning, .note])
    #expect(findings[0].seen.contains("10.0.10.39") && findings[1].seen.contains("10.0.10.0/24"))
    #expect(
      findings.flatMap(\.fix) == [
        "docker info --format '{{json .Swarm.RemoteManagers}}'", "docker network inspect web",
        "docker service inspect --pretty proxy",
      ])
  }

  @Test("A LAN in Docker's default address pool is no problem while no overlay network uses it")
  func healthy() throws {
    #expect(try Self.findings(Self.facts(node: "10.0.10.31", subnet: "10.0.1.0/24", mode: "host")).isEmpty)
  }
}
