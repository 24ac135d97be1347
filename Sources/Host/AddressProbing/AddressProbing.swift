// Asks the network which hosts have an address, for a reload and for `vipctl doctor`. These calls block.

import Failover
import LinuxNetwork
import NetworkTypes
import VRRP

extension LinkListener {
  /// Sends probes for half a second, and for up to a second more while an address in `mustReply` is silent.
  ///
  /// - Returns: The hosts that have answered for each address, other than this one.
  public static func replies(
    to probes: [AddressProbe], on interface: String, mustReply: Set<IPAddress> = []
  ) throws(HostNetworkFailure) -> [IPAddress: Set<MACAddress>] {
    guard !probes.isEmpty else { return [:] }
    let listener = try LinkListener(for: .neighbors, on: interface)
    let own = Set(try HostLink.all().compactMap(\.interface.hardwareAddress))
    let addresses = Set(probes.map(\.address))
    var replies: [IPAddress: Set<MACAddress>] = [:]
    // There are at least two rounds, because frames can be lost.
    for round in 1...6 where round <= 2 || !mustReply.isSubset(of: replies.keys) {
      for probe in probes where replies[probe.address] == nil { listener.send(probe.frame) }
      let end = ContinuousClock.now + .milliseconds(250)
      while wait(for: [listener], until: end) {
        guard let frame = listener.nextFrame(), let claim = try? NeighborClaim.decode(frame) else { continue }
        guard addresses.contains(claim.address), !own.contains(claim.hardwareAddress) else { continue }
        replies[claim.address, default: []].insert(claim.hardwareAddress)
      }
    }
    return replies
  }
}

extension [AddressSearch] {
  /// Performs the searches. That takes half a second for each interface, and an advertisement interval more if a host
  /// that answers is not known to be a peer.
  public func findConflicts() throws(HostNetworkFailure) -> [AddressSearch.Conflict] {
    var replies: [String: [IPAddress: Set<MACAddress>]] = [:]
    for (name, searches) in Dictionary(grouping: self, by: \.interface.name) {
      replies[name] = try LinkListener.replies(to: Set(searches.flatMap(\.probes)).map(\.self), on: name)
    }
    let suspicious = filter { !$0.conflicts(replies: replies[$0.interface.name] ?? [:]).isEmpty }
    let heard = try suspicious.listenForAdvertisements()
    return suspicious.flatMap { $0.conflicts(replies: replies[$0.interface.name] ?? [:], advertisements: heard) }
  }

  private func listenForAdvertisements() throws(HostNetworkFailure) -> [Advertisement] {
    guard let interval = map(\.router.interval.duration).max() else { return [] }
    var listeners: [LinkListener] = []
    for name in Set(flatMap(\.placement.vrrpInterfaces.values).map(\.name)) {
      listeners.append(try LinkListener(for: .advertisements, on: name))
    }
    let end = ContinuousClock.now + Swift.min(interval, .seconds(5)) + .milliseconds(500)
    // The limit keeps a flood from filling the memory.
    let maxPackets = 20_000
    var packets: [ReceivedDatagram] = []
    while packets.count < maxPackets, LinkListener.wait(for: listeners, until: end) {
      packets += listeners.compactMap { $0.nextDatagram() }
    }
    return packets.compactMap { packet in
      try? Advertisement.decode(packet.payload, source: packet.source, destination: packet.destination).advertisement
    }
  }
}
