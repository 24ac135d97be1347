import Configuration
import NetworkTypes
import ProblemTypes
import Testing

@testable import Doctor
@testable import LinuxNetwork

/// What `vipctl doctor` says about the host's interfaces, before vipd runs.
struct HostFindingsTests {
  private func interface(_ number: Int, with address: String) -> HostInterface {
    let interface = NetworkInterface(
      index: number + 2, name: "eth\(number)", hardwareAddress: nil, isUp: true,
      addresses: [HeldAddress(address: InterfaceAddress(address)!, isOurs: false)])
    return HostInterface(link: HostLink(interface: interface, isEnabled: true))
  }

  private func advice(for address: String) throws -> [String?] {
    let text = """
      cluster: a
      nodes: [{name: a, address: 10.0.10.31}, {name: b, address: 10.0.10.32}]
      virtual_routers: [{name: r, vrid: 1, addresses: [\(address)]}]
      """
    let cluster = try ClusterFile.parse(text: text, fileName: "test").get()
    let context = DoctorContext(
      configuration: cluster, file: .init(path: "test", digest: ""), node: cluster.nodes[0],
      interfaces: [interface(0, with: "10.0.10.31/24"), interface(1, with: "203.0.113.11/24")])
    return HostFindings.interfaces(of: context).map(\.fix.advice)
  }

  @Test("A /32 in another interface's network gets a warning, and both fixes end it")
  func misplacedAddress() throws {
    #expect(try advice(for: "203.0.113.39/32") == ["write 203.0.113.39/24, or give the address `interface: eth1`"])
    #expect(try advice(for: "203.0.113.39/24") == [])
    #expect(try advice(for: "{address: 203.0.113.39/32, interface: eth1}") == [])
  }
}
