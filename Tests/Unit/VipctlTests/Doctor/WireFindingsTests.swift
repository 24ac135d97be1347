import Configuration
import NetworkTypes
import ProblemTypes
import Testing
import VRRP

@testable import Doctor
@testable import LinuxNetwork

/// What `vipctl doctor` on the node a says about an advertisement of the node b.
struct WireFindingsTests {
  /// The texts of the findings. The node a has the addresses 10.0.10.31 and 10.0.10.41.
  ///
  /// - Parameter stranger: the address that an unknown host advertises at the same time, with the same VRID.
  private func findings(
    keys: String = "", version: VRRPVersion = .v3, to destination: String = "10.0.10.31", ttl: UInt8 = 255,
    stranger: String? = nil
  ) throws -> [String] {
    let text = """
      cluster: a
      nodes: [{name: a, address: 10.0.10.31}, {name: b, address: 10.0.10.32}, {name: c, address: 10.0.10.33}]
      virtual_routers: [{name: r, vrid: 1, interval: 1s, addresses: [10.0.10.39/24]\(keys)}]
      """
    let cluster = try ClusterFile.parse(text: text, fileName: "test").get()
    let own = ["10.0.10.31/24", "10.0.10.41/24"].map { HeldAddress(address: InterfaceAddress($0)!, isOurs: false) }
    let interface = NetworkInterface(index: 2, name: "eth0", hardwareAddress: nil, isUp: true, addresses: own)
    let context = DoctorContext(
      configuration: cluster, file: .init(path: "test", digest: ""), node: cluster.nodes[0],
      interfaces: [HostInterface(link: HostLink(interface: interface, isEnabled: true))])

    let router = cluster.virtualRouters[0]
    func observations(of address: String, from source: String) -> [Observation] {
      let advertisement = Advertisement(
        version: version, vrid: router.vrid, priority: AdvertisedPriority(fieldValue: 100), interval: router.interval,
        addresses: [IPAddress(address)!])
      let sender = IPAddress(source)!
      let receiver = IPAddress(destination)!
      let packet = ReceivedDatagram(
        payload: advertisement.encode(from: sender, to: receiver, checksum: version == .v2 ? .rfc9568 : .pseudoHeader),
        source: sender, destination: receiver, hopLimit: ttl, interfaceIndex: 2)
      return (0...3).map { Observation(packet, at: .seconds($0)) }
    }
    let foreign = stranger.map { observations(of: $0, from: "10.0.10.99") } ?? []
    let heard = observations(of: "10.0.10.39", from: "10.0.10.32") + foreign
    return WireFindings(context: context, observations: heard).findings.map(\.text)
  }

  @Test(
    "An unknown host is a second holder only if it advertises the same address",
    arguments: ["10.0.10.39", "10.0.10.77"])
  func stranger(address: String) throws {
    let texts = try findings(stranger: address)
    #expect(texts.contains { $0.contains("both hold") } == (address == "10.0.10.39"))
    #expect(texts.last == "10.0.10.99, which is not a node in the file, also advertises VRID 1")
  }

  @Test("A matching advertisement is no finding, whichever node it is for", arguments: ["10.0.10.31", "10.0.10.33"])
  func matching(destination: String) throws {
    #expect(try findings(to: destination) == [])
  }

  @Test("The version, the transport, and the TTL are named if vipd would discard the advertisement for them")
  func discarded() throws {
    #expect(try findings(version: .v2) == ["it sends VRRP version 2, and r uses version 3"])
    #expect(try findings(to: "224.0.0.18") == ["it sends multicast (to 224.0.0.18), and r uses unicast"])
    let unicast = try findings(keys: ", transport: multicast", to: "10.0.10.33")
    #expect(unicast == ["it sends unicast (to 10.0.10.33), and r uses multicast"])
    #expect(try findings(ttl: 64) == ["its advertisements arrive with TTL 64, below 255"])
  }

  @Test("A password is compared unless it is a credential, which only vipd can read")
  func password() throws {
    let differing = try findings(keys: ", version: 2, password: ours", version: .v2)
    #expect(differing == ["its password differs from the one in this node's file"])
    #expect(try findings(keys: ", version: 2, password: {credential: vrrp}", version: .v2) == [])
  }

  @Test("An advertisement to another address of this host is reported, because vipd discards it")
  func otherOwnAddress() throws {
    let expected = "its advertisements are discarded: it was not sent to this node's own address"
    #expect(try findings(to: "10.0.10.41") == [expected])
  }
}
