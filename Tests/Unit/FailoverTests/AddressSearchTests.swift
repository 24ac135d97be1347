import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@testable import Failover

/// Which answers for a new virtual address show that an unknown host has it.
struct AddressSearchTests {
  private let router = configuration(addresses: ["10.0.0.93/24"])
  private let new: IPAddress = .v4(IPv4Address(rawValue: 0x0a00_005d))

  private func mac(_ last: UInt8) throws -> MACAddress { try #require(MACAddress(bytes: [2, 0, 0, 0, 0, last])) }

  private func searches(except known: Set<IPAddress> = [], ownPrefix: UInt8 = 24) throws -> [AddressSearch] {
    let own = try #require(InterfaceAddress(address: router.families[0].localAddress, prefixLength: .init(ownPrefix)))
    let interface = NetworkInterface(
      index: 2, name: "eth0", hardwareAddress: try mac(1), isUp: true,
      addresses: [HeldAddress(address: own, isOurs: false)])
    return AddressSearch.all(for: [router], except: known, on: [interface])
  }

  @Test("Only a new address is probed, and anonymously, so that proxy ARP does not answer")
  func probes() throws {
    #expect(try searches(except: [new]).isEmpty)
    let probe = try #require(try searches().flatMap(\.probes).first { $0.address == new })
    #expect(probe.source.description == "0.0.0.0")
  }

  @Test("A peer, a device that answers every probe, and the virtual MAC address neither count nor hide an unknown host")
  func hosts() throws {
    let search = try #require(try searches().first)
    let peer = try mac(2)
    let proxy = try mac(3)
    let printer = try mac(4)
    let virtual = try #require(MACAddress(bytes: [0, 0, 0x5e, 0, 1, router.advertisedVRID.rawValue]))
    let network = try #require(IPAddress("10.0.0.0"))
    var replies: [IPAddress: Set<MACAddress>] = [
      new: [peer, proxy, virtual], router.families[0].peers[0].address: [peer], network: [proxy],
    ]
    #expect(Set(search.probes.map(\.address)).isSuperset(of: replies.keys))
    #expect(search.conflicts(replies: replies) == [])
    replies[new]?.insert(printer)
    #expect(search.conflicts(replies: replies).map(\.host) == [printer])
  }

  @Test("A gateway that answers every probe does not count for a /32 either")
  func singleAddress() throws {
    let router = configuration(addresses: ["10.0.0.93/32"])
    let interface = try #require(try searches(ownPrefix: 32).first?.interface)
    let search = try #require(AddressSearch.all(for: [router], except: [], on: [interface]).first)
    let gateway = try mac(3)
    var replies = Dictionary(uniqueKeysWithValues: search.probes.map { ($0.address, Set([gateway])) })
    for peer in router.families[0].peers { replies[peer.address] = nil }
    #expect(search.conflicts(replies: replies) == [])
    replies[new]?.insert(try mac(4))
    #expect(search.conflicts(replies: replies).count == 1)
  }
}
