// The senders of advertisements for a virtual router: for status, and for messages about configuration mismatches.

import NetworkTypes
import VRRP

/// One address that advertisements for a virtual router come from.
package struct Sender: Sendable {
  package var address: IPAddress
  /// Nil if nothing from it has passed the receive checks yet.
  package var heard: Heard?
  /// How an advertisement from it differed from this node's file, as last reported.
  fileprivate var mismatches: [ConfigMismatch] = []
  /// Its last packet, if that was discarded.
  package var discarded: (reason: DiscardReason, datagram: ReceivedDatagram, at: Instant)?

  package struct Heard: Sendable {
    package var last: Instant
    package var count = 0
    package var hopLimit: UInt8
    package var advertisement: Advertisement
    /// Version 3 over IPv4 only: other packets have only one form.
    package var checksumForm: ChecksumForm?
    /// The ID of the key that signed it, and the sequence of the last one that was signed.
    var key: UInt8?
    var sequence: SignatureSequence?
    /// Whether `advertisement` was compared with the current file.
    var isCompared = false
  }

  /// Limits the number of unknown senders: any host on the network can send to a group.
  static let mostUnknown = 32
  /// How long a discarded packet is reported in status.
  static let memory = Duration.seconds(60)
}

extension Router {
  package func sender(at address: IPAddress) -> Sender? { senders.first { $0.address == address } }

  /// An Active Router that sends no advertisement for this time is considered gone.
  var memory: Duration { core.configuration.interval.duration * 3 }

  /// The name of the node that has this address, or the address itself.
  package func node(at address: IPAddress) -> String {
    core.configuration.peer(at: address)?.node ?? address.description
  }

  /// The index of the entry for an address, which is created if necessary. The oldest unknown sender is removed if
  /// there are too many.
  fileprivate mutating func entry(for address: IPAddress) -> Int {
    if let index = senders.firstIndex(where: { $0.address == address }) { return index }
    let unknown = senders.indices.filter { core.configuration.peer(at: senders[$0].address) == nil }
    if core.configuration.peer(at: address) == nil, unknown.count >= Sender.mostUnknown,
      let oldest = unknown.min(by: { senders[$0].lastHeard < senders[$1].lastHeard })
    {
      senders.remove(at: oldest)
    }
    senders.append(Sender(address: address))
    return senders.count - 1
  }

  /// Records why a peer's packet was discarded. Unknown senders are ignored, because there may be any number of them.
  mutating func recordDiscarded(_ datagram: ReceivedDatagram, for reason: DiscardReason, at now: Instant) {
    guard core.configuration.peer(at: datagram.source) != nil else { return }
    let index = entry(for: datagram.source)
    senders[index].discarded = (reason, datagram, now)
  }
}

extension Sender {
  fileprivate var lastHeard: Instant { heard?.last ?? discarded?.at ?? Instant(sinceBoot: .zero) }
}

extension Node {
  /// Records the sender of an advertisement that passed all checks.
  mutating func record(
    _ received: ReceivedAdvertisement, _ form: ChecksumForm, _ signature: Signature?, of index: Int, at now: Instant
  ) {
    let sender = routers[index].entry(for: received.source)
    let advertisement = received.advertisement
    let known = routers[index].senders[sender].heard
    var heard = known ?? Sender.Heard(last: now, hopLimit: received.hopLimit, advertisement: advertisement)
    heard.last = now
    heard.count += 1
    (heard.key, heard.sequence) = (signature?.key.id, signature?.sequence ?? heard.sequence)
    heard.hopLimit = received.hopLimit
    if advertisement.version == .v3, received.family == .ipv4 {
      heard.checksumForm = form
      // An unknown sender's form is used for the group only if there is no other.
      if routers[index].groupForm == nil || routers[index].core.configuration.peer(at: received.source) != nil {
        routers[index].groupForm = form
      }
    }
    let isNews = !heard.isCompared || heard.advertisement != advertisement
    heard.advertisement = advertisement
    heard.isCompared = true
    routers[index].senders[sender].heard = heard
    if isNews || routers[index].senders[sender].discarded != nil {
      compare(received, with: index, sender, at: now)
    }
  }

  /// How an advertisement differs from this node's file.
  func mismatches(of source: IPAddress, _ advertisement: Advertisement, with index: Int) -> [ConfigMismatch] {
    let configuration = routers[index].core.configuration
    guard !isMember(source, advertisement, of: index) else { return configuration.mismatches(with: advertisement) }
    return [
      .anotherCluster(usesAddresses: configuration.family(source.family)?.sharesAddress(with: advertisement) ?? false)
    ]
  }

  /// Whether a sender is a node in the file: the only ones whose advertisements count. Over multicast IPv6, the source is a link-local
  /// address, which the file does not have, but vipd's hellos do.
  func isMember(_ source: IPAddress, _ advertisement: Advertisement, of index: Int) -> Bool {
    let configuration = routers[index].core.configuration
    guard configuration.transport == .multicast, configuration.peer(at: source) == nil else { return true }
    guard source.isLinkLocal, configuration.family(.ipv6)?.sharesAddress(with: advertisement) == true else {
      return false
    }
    let others = members.filter { routers[index].address(of: $0) != nil }
    return others.contains { [nil, source].contains($0.linkLocal) }
  }

  /// Compares an accepted advertisement with this node's file, and reports new differences.
  private mutating func compare(
    _ received: ReceivedAdvertisement, with index: Int, _ sender: Int, at now: Instant
  ) {
    let found = mismatches(of: received.source, received.advertisement, with: index)
    let known = routers[index].senders[sender]
    guard found != known.mismatches || known.discarded != nil else { return }
    routers[index].senders[sender].mismatches = found
    routers[index].senders[sender].discarded = nil
    let messages = messages(about: index, at: now)
    let name = routers[index].core.configuration.name
    for new in found where !known.mismatches.contains(new) {
      report(
        .warning, "\(name): \(messages.text(for: new, by: received.source))", about: index, received.source, at: now)
    }
    if found.isEmpty {
      report(
        .notice, "\(name): \(messages.name(of: received.source)) and this node match again", about: index,
        received.source, at: now)
    }
  }

  /// Reports the same text at most once a minute, because other hosts can send any number of packets.
  private mutating func report(
    _ level: Message.Level, _ text: String, about index: Int, _ source: IPAddress, at now: Instant
  ) {
    guard suppressed(text, from: source, to: index, at: now) != nil else { return }
    log(level, text)
    publish(.peer, text, about: index)
  }
}

// MARK: - For status

extension Node {
  /// Advertisements from one address, for all virtual routers together.
  package struct Heard {
    package var last: Instant
    package var count: Int
    package var hopLimit: UInt8
    /// The last one.
    package var advertisement: Advertisement
    /// The checksum forms that it uses; nil if only one is possible.
    package var checksums: String?
    package var vrids: [VRID]
  }

  package func heard(from address: IPAddress) -> Heard? {
    let all = routers.compactMap { router in
      router.sender(at: address)?.heard.map { (vrid: router.core.configuration.advertisedVRID, heard: $0) }
    }
    guard let latest = all.max(by: { $0.heard.last < $1.heard.last })?.heard else { return nil }
    let forms = Set(all.compactMap { $0.heard.checksumForm?.rawValue }).sorted()
    return Heard(
      last: latest.last, count: all.reduce(0) { $0 + $1.heard.count }, hopLimit: latest.hopLimit,
      advertisement: latest.advertisement, checksums: forms.isEmpty ? nil : forms.joined(separator: ", "),
      vrids: all.map(\.vrid).sorted())
  }

  /// Senders in a multicast group that are not in the file.
  ///
  /// In a virtual router with both families, only IPv4 senders count: over IPv6 the same nodes send from
  /// link-local addresses, which are not in the file.
  package var unknownSenders: [IPAddress] {
    let unknown = routers.flatMap { router in
      router.senders.filter { sender in
        router.core.configuration.peer(at: sender.address) == nil
          && (sender.address.family == .ipv4 || router.core.configuration.families.count < 2)
      }.map(\.address)
    }
    return Set(unknown).sorted()
  }
}
