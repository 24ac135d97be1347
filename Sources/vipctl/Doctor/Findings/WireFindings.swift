import Configuration
import NetworkTypes
import ProblemTypes
import RouterTypes
import VRRP

/// Compares the advertisements on the network with the cluster file. Pure: the recorded advertisements are passed in.
struct WireFindings: Sendable {
  let context: DoctorContext
  let observations: [Observation]

  var findings: [Problem] {
    let configurations = context.placedRouters.map(\.configuration)
    let ofSenders = senders.flatMap { sender -> [Problem] in
      guard sender.node != nil else { return [foreignVRID(of: sender)] }
      guard let own = configurations.first(where: { $0.vrid == sender.router.vrid }) else { return [] }
      return mismatches(of: sender, with: own)
    }
    return context.routers.flatMap(splitBrains) + ofSenders
  }

  /// A router that advertises one of our virtual routers.
  private struct Sender {
    var source: IPAddress
    var router: ClusterConfiguration.VirtualRouterEntry
    /// The sender's node. Nil if the file has no such node.
    var node: ClusterConfiguration.NodeEntry?
    /// The sender's latest advertisement.
    var observation: Observation
    var name: String { node.map { "\($0.name) (\(source))" } ?? source.description }

    func problem(_ kind: Problem.Kind, _ severity: Problem.Severity = .error, seen: String, why: String, advice: String)
      -> Problem
    {
      Problem(kind, severity, name, seen: seen, why: why, advice: advice, fix: [Problem.showAdvertisements])
    }
  }

  private var senders: [Sender] {
    var found: [Sender] = []
    let own = Set(context.interfaces.flatMap { $0.addresses.map(\.ip) })
    for observation in observations where !own.contains(observation.packet.source) {
      let source = observation.packet.source
      guard observation.discarded != .carp,
        let vrid = observation.rawVRID.flatMap(VRID.init(rawValue:)),
        let router = context.configuration.virtualRouter(advertisedAs: vrid, from: source),
        context.routers.contains(router)
      else { continue }
      let node = context.configuration.nodes.first { node in
        node.addresses.contains(source) && router.candidates.contains { $0.node == node.name }
      }
      // IPv6 multicast is sent from link-local addresses, which are not in the file.
      if node == nil, source.isLinkLocal { continue }
      found.removeAll { $0.source == source && $0.router.vrid == router.vrid }
      found.append(Sender(source: source, router: router, node: node, observation: observation))
    }
    return found
  }

  // MARK: Split brain

  /// The time from a host's first advertisement to its last one.
  private struct ActivePeriod {
    let source: IPAddress
    let begin: Duration
    let end: Duration

    func overlap(with other: ActivePeriod) -> Duration { min(end, other.end) - max(begin, other.begin) }
  }

  /// The period of each host that has advertised the virtual router more than once, sorted by address.
  private func activePeriods(in router: ClusterConfiguration.VirtualRouterEntry) -> [ActivePeriod] {
    let claims = observations.filter { observation in
      guard let advertisement = observation.advertisement, advertisement.priority != .releasing else { return false }
      let source = observation.packet.source
      let advertised = context.configuration.virtualRouter(advertisedAs: advertisement.vrid, from: source)
      guard advertised == router, router.families.contains(source.family) else { return false }
      // Another cluster may only have the same VRID.
      let isNode: Bool = context.configuration.nodes.contains { $0.addresses.contains(source) }
      let own: [IPAddress] = router.addresses.map(\.ip).filter { !$0.isLinkLocal }
      return isNode || own.isEmpty || own.contains(where: advertisement.addresses.contains)
    }
    var periods: [ActivePeriod] = []
    for (source, sent) in Dictionary(grouping: claims, by: \.packet.source) where sent.count > 1 {
      periods.append(ActivePeriod(source: source, begin: sent[0].time, end: sent[sent.count - 1].time))
    }
    return periods.sorted { $0.source < $1.source }
  }

  /// A finding for each pair of hosts that advertise the virtual router at the same time.
  private func splitBrains(in router: ClusterConfiguration.VirtualRouterEntry) -> [Problem] {
    // During a handover, both hosts advertise for a moment.
    let maxOverlap = router.interval.duration * 3 / 2
    let periods = activePeriods(in: router)
    return periods.enumerated().flatMap { index, one in
      let rivals = periods[(index + 1)...].filter { other in
        one.source.family == other.source.family && one.overlap(with: other) > maxOverlap
      }
      return rivals.map { other in
        Problem(
          .splitBrain, .error, router.name.rawValue,
          seen: "\(name(one.source)) and \(name(other.source)) advertise at the same time: both hold the address",
          why: "clients may reach either one; the two do not receive, or discard, each other's advertisements",
          advice: "allow IP protocol 112 between them, and give them the same cluster file",
          fix: [Problem.showAdvertisements])
      }
    }
  }

  private func name(_ address: IPAddress) -> String {
    context.configuration.nodes.first { $0.addresses.contains(address) }?.name.rawValue ?? address.description
  }

  // MARK: One sender

  private func foreignVRID(of sender: Sender) -> Problem {
    let vrid = sender.router.advertisedVRID.rawValue
    let seen = Set(observations.compactMap(\.rawVRID))
    let taken = seen.union(context.configuration.virtualRouters.map(\.advertisedVRID.rawValue))
    let all = (1...255).map(UInt8.init)
    let free = all.first { $0 > vrid && !taken.contains($0) } ?? all.first { !taken.contains($0) }
    let isUnicast = sender.router.transport == .unicast
    let reason =
      isUnicast
      ? "vipd ignores it, since it uses unicast, but two clusters with the same VRID are easily confused"
      : "two clusters with the same VRID on one network share one election"
    let suggestion = free.map { " such as \($0)" } ?? ""
    return Problem(
      .foreignVRID, isUnicast ? .warning : .error, sender.router.name.rawValue,
      seen: "\(sender.source), which is not a node in the file, also advertises VRID \(vrid)",
      why: reason, advice: "set an unused VRID\(suggestion) in every node's file", fix: [Problem.showAdvertisements])
  }

  /// The differences between a member's latest advertisement and this node's file.
  private func mismatches(of sender: Sender, with own: VirtualRouterConfiguration) -> [Problem] {
    guard let advertisement = sender.observation.advertisement else {
      return [unreadable(sender, because: sender.observation.discarded)]
    }
    let discard = discardFinding(for: advertisement, of: sender, with: own)
    let differences = intervalAndAddressMismatches(in: advertisement, of: sender, with: own)
    return [discard].compactMap(\.self) + differences + [checksumMismatch(of: sender)].compactMap(\.self)
  }

  private func unreadable(_ sender: Sender, because reason: DiscardReason?) -> Problem {
    sender.problem(
      .peerUnreadable, seen: "its advertisements are discarded: \(reason?.message ?? "unknown reason")",
      why: "a node whose advertisements are discarded becomes Active next to another one",
      advice: "compare the cluster files of both nodes")
  }

  /// The first receive check of vipd that the advertisement fails; nil if there is none.
  private func discardFinding(for advertisement: Advertisement, of sender: Sender, with own: VirtualRouterConfiguration)
    -> Problem?
  {
    let router = sender.router
    let packet = sender.observation.packet
    var received = ReceivedAdvertisement(
      advertisement, source: packet.source, destination: packet.destination, hopLimit: packet.hopLimit)
    // The doctor also sees the copies for other nodes, which count like the one for this node.
    let isForOtherHost = packet.destination.isUnicast && !context.interfaces.contains { $0.holds(packet.destination) }
    if isForOtherHost, let family = own.family(received.family) { received.destination = family.localAddress }
    // Only vipd can read a credential.
    if case .credential? = router.password { received.advertisement.password = own.password }

    let transport = packet.destination.isUnicast ? Transport.unicast : .multicast
    let why = "both discard each other's advertisements, and both hold the address"
    switch own.discards(received) {
    // For a different interval or address family, `intervalAndAddressMismatches` has the finding.
    case nil, .intervalMismatch?, .vrid?: return nil
    case .version?:
      let theirs = advertisement.version.rawValue
      return sender.problem(
        .peerVersion,
        seen: "it sends VRRP version \(theirs), and \(router.name) uses version \(router.version.rawValue)",
        why: why, advice: adviceToSet("version", "\(theirs)", router))
    case .destination? where transport != router.transport:
      return sender.problem(
        .peerUnreadable,
        seen: "it sends \(transport) (to \(packet.destination)), and \(router.name) uses \(router.transport)",
        why: why, advice: adviceToSet("transport", "\(transport)", router))
    case .authentication?:
      return sender.problem(
        .peerUnreadable, seen: "its password differs from the one in this node's file", why: why,
        advice: "give \(router.name) the same password on all nodes")
    case .ttl?:
      return sender.problem(
        .peerUnreadable,
        seen: "its advertisements arrive with TTL \(packet.hopLimit), below \(router.minimumHopLimit)",
        why: "they are discarded: they crossed a router, or the sender does not set 255",
        advice:
          "if keepalived runs there, add `unicast_ttl 255` to its vrrp_instance; behind a router, set `minimum_ttl`")
    case let reason?: return unreadable(sender, because: reason)
    }
  }

  private func intervalAndAddressMismatches(
    in advertisement: Advertisement, of sender: Sender, with own: VirtualRouterConfiguration
  ) -> [Problem] {
    let router = sender.router
    let usesVersion2 = advertisement.version == .v2
    return own.mismatches(with: advertisement).compactMap { mismatch -> Problem? in
      switch mismatch {
      case .interval(let theirs):
        return sender.problem(
          .peerInterval, usesVersion2 ? .error : .warning,
          seen: "it advertises every \(theirs), and this node's file has \(router.interval)",
          why: usesVersion2
            ? "version 2 discards advertisements with a different interval, and both hold the address"
            : "the duration of a failover depends on which node is Active",
          advice: adviceToSet("interval", "\(theirs)", router))
      case .addresses(let missingThere, let missingHere):
        let parts = [
          missingThere.isEmpty ? nil : "lacks \(missingThere.words)",
          missingHere.isEmpty ? nil : "has \(missingHere.words), which this node's file does not have",
        ]
        return sender.problem(
          .peerAddresses, seen: "it \(parts.compactMap(\.self).joined(separator: " and "))",
          why: "those addresses do not move with the others: after a failover no node holds them",
          advice: adviceToSet("addresses", "[\(Self.list(advertisement.addresses, like: router))]", router))
      case .anotherCluster, .activeDespiteOwner, .secondOwner: return nil
      }
    }
  }

  private func checksumMismatch(of sender: Sender) -> Problem? {
    let router = sender.router
    let preferred: ChecksumForm? =
      switch router.checksum {
      case .auto: nil
      case .rfc9568: .rfc9568
      case .pseudoHeader: .pseudoHeader
      }
    guard let theirs = sender.observation.checksum, let preferred, preferred != theirs else { return nil }
    return sender.problem(
      .peerChecksum, .warning,
      seen:
        "its checksums are of the form \(theirs.rawValue), and this node's file has checksum: \(preferred.rawValue)",
      why: "vipd accepts both forms, but other software may discard one of them, and then both hold the address",
      advice: adviceToSet("checksum", theirs.rawValue, router))
  }

  /// The advertised addresses as items of a YAML list, with the file's prefix lengths, followed by the file's addresses
  /// of the other family.
  private static func list(_ addresses: [IPAddress], like router: ClusterConfiguration.VirtualRouterEntry) -> String {
    let others = router.addresses.filter { $0.address.family != addresses.first?.family }.map(\.address.description)
    let theirs = addresses.filter { !$0.isLinkLocal }.map { address in
      let known =
        router.addresses.first { $0.ip == address }
        ?? router.addresses.first { $0.address.family == address.family }
      return "\(address)/\(known?.address.prefixLength ?? address.family.addressBits)"
    }
    let quoted = (theirs + others).map { address in address.contains(":") ? "\"\(address)\"" : address }
    return quoted.joined(separator: ", ")
  }

  private func adviceToSet(_ key: String, _ value: String, _ router: ClusterConfiguration.VirtualRouterEntry) -> String
  {
    let reload = context.status == nil ? "" : ", and run `vipctl reload`"
    return "if the other node is right, set `\(key): \(value)` for \(router.name) in \(context.file.path)\(reload)"
  }
}

extension [IPAddress] {
  fileprivate var words: String { map(\.description).joined(separator: " ") }
}
