// What `vipctl doctor` says about a Docker Swarm.

import Configuration
import ProblemTypes
import Testing
import TextOutput

@testable import Doctor

@Suite("Docker Swarm")
struct SwarmFindingsTests {
  private static func findings(_ facts: SwarmFacts, tracker: String = "docker: {service: proxy}") throws -> [Problem] {
    let text = """
      cluster: a
      nodes: [{name: a, address: 10.0.10.31}, {name: b, address: 10.0.10.32}]
      trackers: {proxy: {\(tracker)}}
      virtual_routers: [{name: r, vrid: 1, addresses: [10.0.10.39/24], track: [proxy]}]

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
        #"[{"Spec":{"Name":"proxy"},"Endpoint":{"Ports":[{"PublishMode":"\#(mode)","Protocol":"tcp","PublishedPort":80}]}}]"#
      ),
      networks: tree(#"[{"Name":"web","Driver":"overlay","IPAM":{"Config":[{"Subnet":"\#(subnet)"}]}}]"#))
  }

  @Test("A virtual address as a node's address, an overlay network that includes it, and a port in the routing mesh")
  func problems() throws {
    let findings = try Self.findings(Self.facts(node: "10.0.10.39", subnet: "10.0.10.0/24", mode: "ingress"))
    #expect(findings.map(\.severity) == [.error, .warning, .note])
    #expect(findings[0].text.contains("10.0.10.39") && findings[1].text.contains("10.0.10.0/24"))
    #expect(
      findings.flatMap(\.fix.commands) == [
        "docker info --format '{{json .Swarm.RemoteManagers}}'", "docker network inspect web",
        "docker service inspect --pretty proxy",
      ])
  }

  @Test(
    "A script that asks a port in the routing mesh gets a warning, and a tracker that knows the mesh a note",
    arguments: [
      ("script: [/usr/bin/curl, 'http://localhost/']", [Problem.Severity.warning]), ("tcp: 127.0.0.1:80", [.note]),
      ("script: [/usr/bin/curl, 'http://localhost:81/']", []), ("docker: {service: other}", []),
    ])
  func mesh(tracker: String, expected: [Problem.Severity]) throws {
    let facts = try Self.facts(node: "10.0.10.31", subnet: "10.0.1.0/24", mode: "ingress")
    let findings = try Self.findings(facts, tracker: tracker)
    #expect(findings.map(\.severity) == expected)
    #expect(findings.allSatisfy { $0.text == "it checks the service proxy, which is in the routing mesh" })
  }

  @Test("A LAN in Docker's default address pool is no problem while no overlay network uses it")
  func healthy() throws {
    #expect(try Self.findings(Self.facts(node: "10.0.10.31", subnet: "10.0.1.0/24", mode: "host")).isEmpty)
  }
}
