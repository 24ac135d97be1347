import Failover
import NetworkTypes
import Peers
import RouterTypes
import Simulator
import VRRP

/// An attacker on a simulated network. It sees broadcast frames there, and sends packets of all kinds to the hosts:
/// repeated and forged envelopes, claims to addresses, and advertisements.
struct RandomAttacker: Attacker {
  /// What it knows on each network that it has attacked, by interface.
  private var states: [Int: State] = [:]

  fileprivate struct State {
    /// Not the numbers of the simulation: a run without the attacker should differ as little as possible.
    var random: SplitMix64
    /// The last envelopes that it has seen.
    var envelopes: [[UInt8]] = []

    private static let maxRecordedEnvelopes = 1000

    mutating func see(_ envelope: [UInt8]) {
      if envelopes.count >= Self.maxRecordedEnvelopes { envelopes.removeFirst(Self.maxRecordedEnvelopes / 2) }
      envelopes.append(envelope)
    }
  }

  mutating func begin(_ packets: Int, within duration: Duration, on interface: Int, seed: SplitMix64) -> [Duration] {
    var seed = seed
    var attacker = states[interface] ?? State(random: SplitMix64(seed: seed.next()))
    defer { states[interface] = attacker }
    return (0..<packets).map { _ in attacker.random.duration(upTo: duration) }
  }

  mutating func see(_ envelope: [UInt8], on interface: Int) { states[interface]?.see(envelope) }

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
    case 0...3 where !attacker.envelopes.isEmpty:
      let age = 1 + attacker.random.below([5, 100, 1000][attacker.random.below(3)])
      let old = attacker.envelopes[max(attacker.envelopes.count - age, 0)]
      for host in hosts.indices {
        reply(ReceivedEnvelope(old, from: .ethernet(.unknownHost), interfaceIndex: interface), to: host)
      }
    case 4, 5, 6: claimAddress(&attacker.random, on: interface)
    case 7...8 where isOwnNetwork: forgeAdvertisement(to: victim, &attacker.random)
    default: forgeHello(to: victim, &attacker, on: interface)
    }
  }

  /// Claims a virtual address or, on networks that VRRP does not use, a member's own address.
  private mutating func claimAddress(_ random: inout SplitMix64, on interface: Int) {
    let configurations = hosts.flatMap(\.configurations)
    let own = interface == 1 ? [] : configurations.flatMap { $0.families.map(\.localAddress) }
    let addresses = configurations.flatMap(\.addresses).map(\.address.ip) + own
    guard !addresses.isEmpty else { return }
    let address = addresses[random.below(addresses.count)]
    for host in hosts.indices where hosts[host].watched.contains(address) {
      reply(claim(of: address, at: .unknownHost), to: host, on: interface)
    }
  }

  /// An advertisement from another member's address, with a lower priority than the holder's. A higher one makes every
  /// VRRP router yield.
  private mutating func forgeAdvertisement(to victim: Int, _ random: inout SplitMix64) {
    guard let configuration = hosts[victim].configurations.first, let family = configuration.families.first,
      let holder = hosts.lazy.compactMap({ $0.vipd?.routers[configuration.vrid]?.configuration }).map(\.priority).min(),
      !family.peers.isEmpty
    else { return }
    let peer = family.peers[random.below(family.peers.count)]
    let advertisement = Advertisement(
      version: configuration.version, vrid: configuration.vrid,
      priority: AdvertisedPriority(fieldValue: UInt8(1 + random.below(Int(holder.rawValue) - 1))),
      interval: configuration.interval, addresses: family.addresses.map(\.address.ip))
    let datagram = ReceivedDatagram(
      payload: advertisement.encode(from: peer.address, to: family.localAddress, checksum: .pseudoHeader),
      source: peer.address, destination: family.localAddress, hopLimit: 255, interfaceIndex: 1)
    reply(datagram, to: victim)
  }

  /// A hello in the name of another member, sealed with the attacker's own key. It may have a mark and a ticket
  /// that the attacker has seen.
  private mutating func forgeHello(to victim: Int, _ attacker: inout RandomAttacker.State, on interface: Int) {
    guard let members = hosts[victim].vipd?.members, !members.isEmpty else { return }
    let member = members[attacker.random.below(members.count)]
    let seen = attacker.envelopes.last { Envelope($0)?.receiver == member.ownAddress }
    func flag() -> Bool { attacker.random.happens(perMille: 500) }
    let routers = hosts[victim].configurations.map { configuration in
      let priority: Priority = flag() ? .least : .addressOwner
      var report = Hello.RouterReport(
        vrid: configuration.vrid, fitness: Fitness(priority: priority.rawValue), healthyPriority: priority,
        interval: configuration.interval)
      (report.isHolder, report.namesReceiver, report.isPinRequest, report.hasYielded) = (flag(), flag(), flag(), flag())
      report.request = flag() ? .takeOver : .none
      report.addresses = configuration.addresses.map { AddressDigest($0.address.ip) }
      return report
    }
    let key = EnvelopeKey(ClusterKey(using: &attacker.random), trafficClass: .hellos, to: member.ownAddress)
    let stamp = PeerMessage.Stamp(incarnation: attacker.random.next(), microseconds: attacker.random.next())
    for body in PeerMessage.bodies(of: Hello(requestsReply: flag(), routers: routers)) {
      var sealed = Envelope.seal(PeerMessage.encode(body, stamp: stamp, echo: nil), from: member.address, with: key)
      if let seen, flag() {
        for start in [EnvelopeOffset.keyID, EnvelopeOffset.ticket] {
          sealed[start..<start + 4] = seen[start..<start + 4]
        }
      }
      let origin: ReceivedEnvelope.Origin = flag() ? .ethernet(.unknownHost) : .udp
      reply(ReceivedEnvelope(sealed, from: origin, interfaceIndex: interface), to: victim)
    }
  }
}
