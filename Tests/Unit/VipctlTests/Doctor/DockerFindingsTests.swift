import Configuration
import Docker
import ProblemTypes
import Testing
import TextOutput

@testable import Doctor

/// What `vipctl doctor` says about Docker.
@Suite("The doctor and Docker")
struct DockerFindingsTests {
  private static func findings(_ facts: DockerFacts, tracker: String = "docker: {service: proxy}") throws -> [Problem] {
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
    return DockerFindings(facts: facts, context: context).findings
  }

  private static func facts(node: String, subnet: String, mode: String) throws -> DockerFacts {
    let port = #"{"PublishMode":"\#(mode)","Protocol":"tcp","PublishedPort":80}"#
    let services = #"[{"ID":"1","Spec":{"Name":"proxy"},"Endpoint":{"Ports":[\#(port)]}}]"#
    let networks = #"[{"Name":"web","Driver":"overlay","IPAM":{"Config":[{"Subnet":"\#(subnet)"}]}}]"#
    return try DockerFacts(
      nodeAddresses: [node], networks: DockerJSON.decode([DockerNetwork].self, from: networks.utf8),
      meshServices: DockerJSON.decode([SwarmService].self, from: services.utf8).compactMap(MeshService.init))
  }

  @Test(
    "A TCP check of a published port gets a warning if only docker-proxy answers it",
    arguments: [
      ("tcp: 127.0.0.1:80", 1), ("tcp: 80", 1), ("tcp: localhost:80", 1), ("tcp: '[::1]:80'", 1),
      ("tcp: 10.0.10.31:80", 0), ("tcp: 81", 0), ("http: 'http://127.0.0.1/'", 0),
    ])
  func dockerProxy(tracker: String, warnings: Int) throws {
    let list =
      #"[{"Id":"1","Names":["/web"],"State":"running","Status":"Up","Ports":[{"PublicPort":80,"Type":"tcp"}]}]"#
    let facts = DockerFacts(containers: try DockerJSON.decode([Container].self, from: list.utf8))
    let findings = try Self.findings(facts, tracker: tracker)
    #expect(findings.count { $0.text.hasSuffix("docker-proxy, and not by the container web") } == warnings)
  }

  @Test("Each conflict with the Swarm's networks is reported with a command that shows it")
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
