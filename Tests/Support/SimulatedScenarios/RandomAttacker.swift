// An attacker on a simulated network. It sees broadcast frames there, and sends packets of all kinds to the hosts: repeated and forged hellos,
// claims to addresses, and advertisements.

import Failover
import NetworkTypes
import Simulator
import VRRP

struct RandomAttacker: Attacker {
  /// What it knows on each network that it has attacked, by interface.
  private var states: [Int: State] = [:]

  fileprivate struct State {
    /// Not the numbers of the simulation: a run without the attacker should differ as little as possible.
    var random: SplitMix64
    /// The last hellos that it has seen.
    var hellos: [[UInt8]] = []

    private static let memory = 1000

    mutating func see(_ frame: [UInt8]) {
      if hellos.count >= Self.memory { hellos.removeFirst(Self.memory / 2) }
      hellos.append(frame)
    }
  }

  mutating func begin(_ packets: Int, within duration: Duration, on interface: Int, seed: SplitMix64) -> [Duration] {
    var seed = seed
    var attacker = states[interface] ?? State(random: SplitMix64(seed: seed.next()))
    defer { states[interface] = attacker }
    return (0..<packets).map { _ in attacker.random.duration(upTo: duration) }
  }

  mutating func see(_ frame: [UInt8], on interface: Int) { states[interface]?.see(frame) }

  mutating func attack(_ simulation: inout Simulation, on interface: Int) {
    guard var attacker = states[interface] else { return }
    simulation.sendPacket(of: &attacker, on: interface)
    states[interface] = attacker
  }
}

extension Simulation {
  fileprivate mutating func sendPacket(of attacker: inout RandomAttacker.State, on interface: Int) {
    let victim = attacker.random.below(hosts.count)
    let isOwnNetwork = interface == 1
    switch attacker.random.below(10) {
    case 0...3 where !attacker.hellos.isEmpty:
      let age = 1 + attacker.random.below([5, 100, 1000][attacker.random.below(3)])
      let frame = attacker.hellos[max(attacker.hellos.count - age, 0)]
      for host in hosts.indices { reply(frame, to: host, on: interface) }
    case 4, 5, 6: claimAddress(&attacker.random, on: interface)
    case 7...8 where isOwnNetwork: forgeAdvertisement(to: victim, &attacker.random)
    default: forgeHello(to: victim, &attacker, on: interface)
    }
  }

  /// Claims a virtual address or, on networks that VRRP does not use, a member's own address.
  private mutating func claimAddress(_ random: inout SplitMix64, on interface: Int) {
    let configurations = hosts.flatMap(\.configurations)
    let own = interface == 1 ? [] : configurations.flatMap { $0.families.map(\.localAddress) }
    let addresses = configurations.flatMap(\.addresses).map(\.address.address) + own
    guard !addresses.isEmpty else { return }
    let address = addresses[random.below(addresses.count)]
    for host in hosts.indices where hosts[host].watched.contains(address) {
      reply(claim(of: address, at: .unknownHost), to: host, on: interface)
    }
  }

  /// An advertisement from another member's address, with a lower priority than the holder's. A higher one makes every VRRP router
  /// yield.
  private mutating func forgeAdvertisement(to victim: Int, _ random: inout SplitMix64) {
    guard let configuration = hosts[victim].configurations.first, let family = configuration.families.first,
      let holder = hosts.lazy.compactMap({ $0.vipd?.configuration(of: configuration.vrid) }).map(\.priority).min(),
      !family.peers.isEmpty
    else { return }
    let peer = family.peers[random.below(family.peers.count)]
    let advertisement = Advertisement(
      version: configuration.version, vrid: configuration.vrid,
      priority: AdvertisedPriority(fieldValue: UInt8(1 + random.below(Int(holder.rawValue) - 1))),
      interval: configuration.interval, addresses: family.addresses.map(\.address.address))
    let datagram = ReceivedDatagram(
      payload: advertisement.encode(from: peer.address, to: family.localAddress, checksum: .pseudoHeader),
      source: peer.address, destination: family.localAddress, hopLimit: 255, interfaceIndex: 1)
    reply(datagram, to: victim)
  }

  /// A hello in the name of another member, with a wrong signature. Some fields are from a real one.
  private mutating func forgeHello(to victim: Int, _ attacker: inout RandomAttacker.State, on interface: Int) {
    let members = hosts[victim].configurations.flatMap(\.families).flatMap { family in
      family.peers.map { (local: family.localAddress, peer: $0.address) }
    }
    guard !members.isEmpty else { return }
    let member = members[attacker.random.below(members.count)]
    let seen = attacker.hellos.last.flatMap { SealedHello($0)?.hello }
    func flag() -> Bool { attacker.random.happens(perMille: 500) }
    let secret = Secret(bytes: (0..<16).map { _ in UInt8(1 + attacker.random.below(255)) })
    let routers = hosts[victim].configurations.map { configuration in
      let priority: Priority = flag() ? .least : .addressOwner
      return Hello.Router(
        vrid: configuration.vrid, role: flag() ? .active(.contending(priority)) : .backup(priority),
        healthyPriority: priority, interval: configuration.interval, silence: .zero, namesReceiver: flag(),
        lacksAdvertisements: flag(), isRequest: flag(), isConsent: flag(),
        addresses: configuration.addresses.map { AddressDigest($0.address.address) })
    }
    let hello = Hello(
      from: member.peer, to: member.local, time: flag() ? seen?.time ?? 1 : attacker.random.next(),
      echo: seen?.echo ?? 0, secret: flag() ? secret : nil, isQuestion: flag(), networks: seen?.networks ?? [],
      routers: routers)
    for frame in hello.frames(signedWith: flag() ? secret : nil, from: .unknownHost, to: .broadcast) {
      reply(frame, to: victim, on: interface)
    }
  }
}
