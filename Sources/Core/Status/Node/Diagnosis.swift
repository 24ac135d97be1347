// Derives the problems of this node, and of the packets that it receives, for the status. The diagnosis is read-only,
// and does not influence any election.

import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// The problems of one node at one moment.
public struct Diagnosis {
  /// How long a new holder may take to add its addresses. An address that the kernel refuses is a problem at once.
  private static let maxInstallTime = Duration.seconds(2)

  private let node: Node
  private let now: Instant

  public init(of node: Node, at now: Instant) {
    self.node = node
    self.now = now
  }

  // MARK: - This node

  /// Problems that keep this node from holding its addresses.
  public var problems: [Problem] { node.routers.flatMap { router in named(problems(of: router), after: router) } }

  /// Whether a tracker has failed, but is ignored during the grace period after a takeover.
  public func isIgnored(tracker: String) -> Bool {
    node.routers.contains { $0.participation.ignoredTrackers.contains(tracker) }
  }

  private func problems(of router: RouterController) -> [Problem] {
    guard !router.hasLeft else { return [] }
    var problems: [Problem] = []
    switch router.blocker {
    // Drains and failed checks are reported once for the whole node, not here. Being a replica, or waiting for the
    // first check, is not a problem.
    case nil, .drained?, .trackerDown?, .unhealthy?, .notPrimary?, .trackerUnchecked?: break
    case let blocker?: problems.append(blocker.problem)
    }
    if let failure = router.binding.vrrpFailure {
      problems.append(Problem(.blocked, "\(failure.sentence), so VRRP can be neither sent nor received"))
    }
    if let failure = router.binding.familyFailure, router.blocker == nil {
      problems.append(Problem(.blocked, "\(failure.sentence), so this node serves only one address family"))
    }
    // Report these failures only on the holder. A Backup sends nothing, so it cannot know whether they persist.
    if router.isActive {
      problems += router.configuration.families.compactMap { router.advertiser[$0.family].sendFailure }
      problems += router.addressFailures.routeFailures.map { failure in Problem(.route, failure) }
    }
    var addresses = router.configuration.addresses.compactMap { address in condition(of: address, router).problem }
    // An address that the kernel rejected is already reported as the blocker.
    if case .addressesRefused? = router.blocker { addresses.removeAll { $0.kind == .missingAddress } }
    return problems + addresses
  }

  /// The problems, each with the name of its virtual router.
  private func named(_ problems: [Problem], after router: RouterController) -> [Problem] {
    problems.map { problem in
      var named = problem
      named.virtualRouter = router.configuration.name
      named.text = "\(router.configuration.name): \(problem.text)"
      return named
    }
  }

  // MARK: - Its addresses

  /// Whether this host has the address, and the problem with it, if any.
  public func condition(of address: VirtualAddress, _ router: RouterController) -> (
    isInstalled: Bool, problem: Problem?
  ) {
    let interface = router.binding.placement?.addressInterfaces[address]
    let isInstalled = node.hasInstalled(address.ip, on: interface?.index)
    var problem = node.host.unmanaged(address, in: router.binding.placement)
    let shouldBeInstalled = router.isActive && now - router.roleHistory.since >= Self.maxInstallTime
    if let reason = router.addressFailures.refusals[address.ip] {
      problem = Problem(.missingAddress, reason)
    } else if shouldBeInstalled, !isInstalled {
      problem = Problem(.missingAddress, "\(address.address) is not on \(interface?.name ?? "any interface")")
    } else if problem == nil, let interface {
      problem = missingNetworkProblem(address, on: interface) ?? duplicateProblem(address, of: router, on: interface)
    }
    problem?.address = address.ip.description
    return (isInstalled, problem)
  }

  /// The virtual addresses that this host has although vipd did not install them. A Backup with such an address is a
  /// second holder.
  public var unmanagedAddresses: [IPAddress] {
    node.routers.flatMap { router in
      let unmanaged = router.configuration.addresses.filter { address in
        node.host.unmanaged(address, in: router.binding.placement) != nil
      }
      return unmanaged.map(\.ip)
    }
  }

  /// A warning for each ``MisplacedAddress``. The node can still hold the address, so it stays healthy.
  var placementWarnings: [Problem] {
    node.routers.filter { !$0.hasLeft }.flatMap { router -> [Problem] in
      let problems = MisplacedAddress.problems(
        of: router.configuration, in: router.binding.placement, among: node.host.interfaces)
      return named(problems, after: router)
    }
  }

  /// Returns a problem if two virtual routers have the same link-local address on one interface. Validating the
  /// configuration cannot always detect this, because the interface may depend on the host.
  private func duplicateProblem(_ virtual: VirtualAddress, of router: RouterController, on interface: NetworkInterface)
    -> Problem?
  {
    let address = virtual.ip
    guard address.isLinkLocal, !router.isRemoved else { return nil }
    let namesInterface = router.configuration.families.contains { $0.interface != nil } || virtual.interface != nil
    guard namesInterface else { return nil }
    let other = node.routers.first { other in
      other.vrid != router.vrid && !other.isRemoved && other.binding.has(address, on: interface.index)
    }
    guard let other else { return nil }
    return Problem(
      .clusterFile,
      "\(address) on \(interface.name) also belongs to \(other.configuration.name), so two nodes may hold it",
      advice: "remove one of them")
  }

  /// A problem if no interface that vipd may choose is in the address's network, which is often a typing error. A host
  /// address (/32) has no network.
  private func missingNetworkProblem(_ address: VirtualAddress, on interface: NetworkInterface) -> Problem? {
    guard address.interface == nil, !address.ip.isLinkLocal,
      address.address.prefixLength < address.address.family.addressBits,
      interface.hostAddress(covering: address.ip) == nil,
      !address.address.sharesNetwork(with: interface.addresses.lazy.filter { !$0.isOurs }.map(\.address))
    else { return nil }
    return Problem(
      .clusterFile,
      "\(address.address): \(interface.name) has no address of its own in that network, so neighbors may not find it",
      advice: "correct it, or name its 'interface'")
  }

  // MARK: - Other hosts

  /// Problems that other hosts cause. Any host on the network can forge them, so they do not make this node unhealthy.
  public var foreignProblems: [Problem] {
    var conflicts: [Problem] = []
    var links: [Problem] = []
    var mismatches: [Problem] = []
    // One pass, because each pass copies every virtual router, and this runs every second.
    for router in node.routers {
      let messages = messages(about: router)
      if router.isActive, let text = messages.text(for: router.splitBrain) {
        conflicts.append(Problem(.splitBrain, virtualRouter: router.configuration.name, text))
      }
      links += router.oneWayLinks(among: node.members, at: now).map { link in messages.problem(link) }
      let senders = router.advertiser.senders.sorted { $0.address < $1.address }
      let texts = senders.flatMap { problems(of: $0, for: router) } + checksumProblem(of: router)
      mismatches += named(texts.map { text in Problem(.peerMismatch, text) }, after: router)
    }
    // Report members that miss this node's hellos only if there is no one-way link, which describes the fault better.
    let deafness = links.isEmpty ? deafMemberProblems : []
    let claims = node.claims.sorted(node.members).map(\.claim.problem)
    return silence + conflicts + (links.isEmpty ? [] : missingIPContacts) + links + deafness + mismatches + claims
      + duplicateOwnAddressProblems
  }

  /// A problem for each link between this node and a member on which only Ethernet frames reach the standby.
  private var missingIPContacts: [Problem] {
    let members = node.members.filter { $0.isConfigured && $0.isAlive(at: now) }
    let links = node.routers.flatMap { $0.oneWayLinks(among: node.members, at: now) }.filter { $0.cause == .unknown }
    return links.uniqued.compactMap { link in
      guard let member = members.first(where: { [link.from, link.to].contains($0.node) }) else { return nil }
      let arriving = link.to == member.node ? member.paths.outgoing : Set(member.transports(at: now))
      guard arriving == [.ethernet] else { return nil }
      let reachesThirdNode = members.contains { other in
        other.paths.outgoing.contains(.udp) && other.transports(at: now).contains(.udp)
      }
      var problem = Problem(
        reachesThirdNode ? .isolatedPeer : .noIPContact, subject: link.to,
        "no IP packets pass from \(link.from) to \(link.to)")
      problem.peer = link.from
      let cards: [String] = node.routers.flatMap { router in
        let senders: [Sender] = router.advertiser.senders.filter { router.node(at: $0.address) == link.from }
        return senders.compactMap { wrongCard(of: $0, for: router) }
      }
      // Only a node that knows the cause gives advice.
      if let card = cards.first {
        problem.text = "the packets of \(link.from) reach \(link.to) \(card)"
        problem.fix.advice =
          "if both cards are in one network, `vipctl doctor` on \(link.to) prints the settings for ARP"
      }
      return problem
    }
  }

  /// `on eth1, but vipd uses eth0`; nil unless a sender's last advertisement was discarded for that.
  private func wrongCard(of sender: Sender, for router: RouterController) -> String? {
    guard let discarded = sender.discarded, discarded.reason == .vrid, now - discarded.at < Sender.reportTimeout,
      let expected = router.binding.placement?.vrrpInterfaces[sender.address.family],
      let card = node.host.interfaces.first(where: { $0.index == discarded.datagram.interfaceIndex }),
      card.index != expected.index
    else { return nil }
    return "on \(card.name), but vipd uses \(expected.name)"
  }

  /// A problem for each member that does not receive this node's messages. A member with a different key is left out,
  /// because the advice to open the firewall would be wrong.
  private var deafMemberProblems: [Problem] {
    let deaf = node.members.filter { member in
      member.isConfigured && member.isDeaf(at: now) && !member.hasKeyMismatch(at: now)
    }
    return deaf.map { member in
      Problem(
        .unheardNode, subject: member.node,
        "\(member.node) receives no messages from this node's vipd, so `vipctl move` cannot reach it",
        advice: "allow UDP port \(EnvelopeTransport.udpPort) on \(member.node)")
    }
  }

  private var silence: [Problem] {
    guard node.receivesNothing(at: now), node.members.contains(where: \.runsVipd),
      node.routers.contains(where: \.isActive)
    else { return [] }
    return [
      Problem(
        .oneWay, "this host receives no packets: either all other nodes are down, or no client can reach this host",
        advice: "if the other nodes run, check this host's switch port")
    ]
  }

  /// Problems with one peer, in all virtual routers.
  public func problems(ofPeer address: IPAddress) -> [String] {
    node.routers.flatMap { router -> [String] in
      guard let sender = router.advertiser.sender(at: address) else { return [] }
      return problems(of: sender, for: router).map { text in "\(router.configuration.name): \(text)" }
    }
  }

  private func problems(of sender: Sender, for router: RouterController) -> [String] {
    let messages = messages(about: router)
    // Ignore old advertisements: a node that is no longer Active may have reloaded its configuration since.
    let latest = sender.heard.flatMap { now - $0.last < router.configuration.holderTimeout ? $0.advertisement : nil }
    let mismatches = latest.map { router.mismatches(of: sender.address, $0) } ?? []
    var problems = mismatches.map { messages.text(for: $0, by: sender.address) }
    if let discarded = sender.discarded, now - discarded.at < Sender.reportTimeout {
      let cause: String =
        wrongCard(of: sender, for: router).map { "they arrive \($0)" }
        ?? messages.text(for: discarded.reason, of: discarded.datagram)
      problems.append("advertisements of \(messages.name(of: sender.address)) are discarded: \(cause)")
    }
    return problems
  }

  /// Reports a multicast group that uses both checksum forms. All routers in the group get the same packets, so only
  /// one form can be sent.
  private func checksumProblem(of router: RouterController) -> [String] {
    let configuration = router.configuration
    guard configuration.transport == .multicast, configuration.version == .v3 else { return [] }
    let heard = router.advertiser.senders.compactMap { sender -> (form: ChecksumForm, address: IPAddress)? in
      guard let heard = sender.heard, now - heard.last < Sender.reportTimeout, let form = heard.checksumForm else {
        return nil
      }
      return (form, sender.address)
    }
    let forms = Dictionary(grouping: heard, by: \.form).sorted { $0.key.rawValue < $1.key.rawValue }
    guard forms.count > 1 else { return [] }
    let messages = messages(about: router)
    let camps = forms.map { form, senders in
      "\(form.rawValue) by \(senders.map(\.address).sorted().map(messages.name).joined(separator: ", "))"
    }
    return [
      "the group uses both checksums (\(camps.joined(separator: "; "))): nodes that accept only one discard the "
        + "other's packets (set 'checksum' to what the others accept)"
    ]
  }

  /// A problem for each of this node's own addresses that failed duplicate address detection. The kernel does not use
  /// such an address (RFC 4862 §5.4.5).
  private var duplicateOwnAddressProblems: [Problem] {
    node.host.interfaces.flatMap { interface in
      let duplicates = interface.addresses.filter(\.isDuplicate).map(\.ip)
      return duplicates.filter(node.routers.ownAddresses.contains).map { address in
        Problem(
          .addressConflict, address: "\(address)",
          "\(address), this node's address, failed duplicate address detection on \(interface.name): another host has it",
          advice: "change the address of one host, then set the link down and up")
      }
    }
  }

  private func messages(about router: RouterController) -> MessageFormatter {
    MessageFormatter(configuration: router.configuration, now: now)
  }

  // MARK: - Senders

  /// Advertisements from one address, for all virtual routers together.
  public struct Advertisements {
    public var last: Instant
    public var count: Int
    public var hopLimit: UInt8
    /// The latest advertisement.
    public var advertisement: Advertisement
    /// The checksum forms that the sender uses; nil if only one is possible.
    public var checksums: String?
    public var vrids: [VRID]
  }

  /// The accepted advertisements from an address; nil if there were none.
  public func heard(from address: IPAddress) -> Advertisements? {
    let all = node.routers.compactMap { router in
      router.advertiser.sender(at: address)?.heard.map { (vrid: router.configuration.advertisedVRID, heard: $0) }
    }
    guard let latest = all.max(by: { $0.heard.last < $1.heard.last })?.heard else { return nil }
    let forms = Set(all.compactMap { $0.heard.checksumForm?.rawValue }).sorted()
    return Advertisements(
      last: latest.last, count: all.reduce(0) { $0 + $1.heard.count }, hopLimit: latest.hopLimit,
      advertisement: latest.advertisement, checksums: forms.isEmpty ? nil : forms.joined(separator: ", "),
      vrids: all.map(\.vrid).sorted())
  }

  /// Senders in a multicast group that are not configured as peers.
  ///
  /// In a virtual router with both families, only IPv4 senders count: over IPv6 the same nodes send from link-local
  /// addresses, which are not in the configuration.
  public var unknownSenders: [IPAddress] {
    let unknown = node.routers.flatMap { router in
      router.advertiser.senders.filter { sender in
        let familyCounts = sender.address.family == .ipv4 || router.configuration.families.count < 2
        return familyCounts && router.configuration.peer(at: sender.address) == nil
      }.map(\.address)
    }
    return Set(unknown).sorted()
  }

  /// The ID of the key with which a peer signs; nil if it does not sign, or has sent nothing. The ID in the peer's
  /// hellos is preferred, because a Backup sends no advertisements.
  public func key(of peer: Peer) -> UInt8? {
    if let member = node.members.first(where: { $0.node == peer.node && $0.isAlive(at: now) }) {
      return member.signingKey
    }
    return node.routers.compactMap { $0.advertiser.sender(at: peer.address)?.heard }.max { $0.last < $1.last }?.key
  }
}
