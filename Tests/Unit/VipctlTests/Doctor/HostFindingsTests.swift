import Configuration
import NetworkTypes
import ProblemTypes
import Testing

@testable import Doctor
@testable import LinuxNetwork

/// What `vipctl doctor` says about the host's interfaces, before vipd runs.
struct HostFindingsTests {
  private func interface(_ number: Int, named name: String? = nil, with addresses: String...) -> HostInterface {
    let interface = NetworkInterface(
      index: number + 2, name: name ?? "eth\(number)", hardwareAddress: nil, isUp: true,
      addresses: addresses.map { HeldAddress(address: InterfaceAddress($0)!, isOurs: false) })
    return HostInterface(link: HostLink(interface: interface, isEnabled: true))
  }

  private func context(for address: String, others: [HostInterface] = []) throws -> DoctorContext {
    let text = """
      cluster: a
      nodes: [{name: a, address: 10.0.10.31}, {name: b, address: 10.0.10.32}]
      virtual_routers: [{name: r, vrid: 1, addresses: [\(address)]}]
      """
    let cluster = try ClusterFile.parse(text: text, fileName: "test").get()
    return DoctorContext(
      configuration: cluster, file: .init(path: "test", digest: ""), node: cluster.nodes[0],
      interfaces: others + [interface(0, with: "10.0.10.31/24"), interface(1, with: "203.0.113.11/24")])
  }

  private func advice(for address: String) throws -> [String?] {
    HostFindings.interfaces(of: try context(for: address)).map(\.fix.advice)
  }

  @Test("A /32 in another interface's network gets a warning, and both fixes end it")
  func misplacedAddress() throws {
    #expect(try advice(for: "203.0.113.39/32") == ["write 203.0.113.39/24, or give the address `interface: eth1`"])
    #expect(try advice(for: "203.0.113.39/24") == [])
    #expect(try advice(for: "{address: 203.0.113.39/32, interface: eth1}") == [])
  }

  @Test(
    "The doctor expects an address on the interface that vipd chooses",
    arguments: [("lo", "eth1"), ("docker0", "eth1"), ("lxdbr0", "lxdbr0")])
  func strayInterface(name: String, chosen: String) throws {
    let stray = interface(7, named: name, with: "203.0.113.1/32")
    #expect(try context(for: "203.0.113.39/24", others: [stray]).addressInterfaces.map(\.name) == [chosen])
    let named = try context(for: "{address: 203.0.113.39/24, interface: \(name)}", others: [stray])
    #expect(named.addressInterfaces.map(\.name) == [name])
  }

  @Test("An address in the network of the node's own address stays with VRRP, although another interface overlaps it")
  func ownNetwork() throws {
    let overlapping = interface(7, with: "10.0.10.200/24")
    #expect(try context(for: "10.0.10.39/24", others: [overlapping]).addressInterfaces.map(\.name) == ["eth0"])
  }

  @Test("If two interfaces have the node's address, the doctor chooses the one that is up, like vipd")
  func spareInterface() throws {
    var spare = interface(7, with: "10.0.10.31/24").link.interface
    spare.isUp = false
    let others = [HostInterface(link: HostLink(interface: spare, isEnabled: false))]
    #expect(try context(for: "10.0.10.39/24", others: others).addressInterfaces.map(\.name) == ["eth0"])
  }

  @Test("A copy of the node's own address does not make the doctor choose lo")
  func unnumberedLink() throws {
    let loopback = interface(7, named: "lo", with: "10.0.10.31/32", "203.0.113.1/32")
    #expect(try context(for: "203.0.113.39/24", others: [loopback]).addressInterfaces.map(\.name) == ["eth1"])
  }

  @Test("Commands quote an interface's name if a shell needs that", arguments: [("a;b", "'a;b'"), ("eth7", "eth7")])
  func quotedName(name: String, word: String) throws {
    var link = interface(7, named: name, with: "10.0.10.31/24").link.interface
    link.isUp = false
    for (isEnabled, command) in [(false, "ip -brief link show dev \(word)"), (true, "ethtool \(word)")] {
      let usual = try context(for: "10.0.10.39/24")
      let down = DoctorContext(
        configuration: usual.configuration, file: usual.file, node: usual.node,
        interfaces: [HostInterface(link: HostLink(interface: link, isEnabled: isEnabled))])
      #expect(HostFindings.interfaces(of: down).flatMap(\.fix.commands) == [command])
    }
    let rules = FirewallTool.firewalld(interface: name).commands(accepting: ["10.0.10.32"], at: .input)
    #expect(rules.first?.contains("interface=\(word) ") == true)
  }
}
