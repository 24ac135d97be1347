// Turns the protocol's values into messages with node names, for the lines that the node itself logs.

import NetworkTypes
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// Writes messages about one virtual router.
public struct MessageFormatter {
  public static let graceExplanation = "ignored for now, because a notify script may be restarting the service"

  public let configuration: VirtualRouterConfiguration
  public let now: Instant

  public init(configuration: VirtualRouterConfiguration, now: Instant) {
    self.configuration = configuration
    self.now = now
  }

  /// A sender's name, as in `swarm1 (10.0.10.31)`, or only the address if the sender is not a configured peer.
  public func name(of address: IPAddress) -> String {
    configuration.peer(at: address).map { "\($0.node) (\(address))" } ?? address.description
  }

  /// Describes why the role changed. In the log, the text follows a prefix such as "backup → active: ".
  ///
  /// - Parameter health: this node's trackers at that time, if they may have lowered its priority.
  public func cause(of reason: Transition.Reason, health: EffectivePriority? = nil) -> String {
    switch reason {
    case .startup: "joined the election"
    case .addressOwner: "priority 255: this node owns the addresses"
    case .noAdvertisement: "no advertisement was received"
    case .silence(let predecessor):
      "no advertisement from \(name(of: predecessor.address)) for \((now - predecessor.lastHeardAt).inWords)"
    case .released(let predecessor): "\(name(of: predecessor.address)) released the role"
    case .preemption(let predecessor):
      "\(name(of: predecessor.address)) advertised priority \(predecessor.priority.fieldValue), which is lower than this node's"
    case .moved(let predecessor): "an admin has moved the addresses here from \(name(of: predecessor.address))"
    case .superseded(let successor):
      "\(name(of: successor.address)) won the election with priority \(successor.priority.fieldValue)"
        + adjustedPriority(health)
    case .unheard(let other):
      "\(name(of: other.address)) stays Active with priority \(other.priority.fieldValue), because it does not receive this"
        + " node or does not have it in its file; leaving the addresses to it until it does"
    case .blocker(let blocker): blocker.sentence
    case .absence(let absence):
      "vipd was stalled for \(absence.inWords), so another node may have taken over"
    case .resumption: "vipd restarted before another node could take over"
    }
  }

  /// This node's priority, for the end of a sentence; empty unless trackers have changed it.
  private func adjustedPriority(_ health: EffectivePriority?) -> String {
    guard let health, !health.adjustments.isEmpty else { return "" }
    return "; this node has \(arithmetic(of: health))"
  }

  /// A priority with its calculation, as in `80 (200 − 120 docker)`, or only the number if no tracker changes it.
  public func arithmetic(of health: EffectivePriority) -> String {
    guard !health.adjustments.isEmpty else { return health.priority.description }
    let terms = health.adjustments.map { "\($0.weight < 0 ? "−" : "+") \(abs($0.weight)) \($0.tracker)" }
    return "\(health.priority) (\(configuration.priority) \(terms.joined(separator: " ")))"
  }
}

// MARK: - Senders

extension MessageFormatter {
  /// The offsets of Auth Type and Adver Int in a version 2 packet.
  private static let authTypeOffset = 4
  private static let intervalOffset = 5

  /// Describes how another router's advertisements differ from this node's configuration, and how to fix that.
  public func text(for mismatch: ConfigMismatch, by address: IPAddress) -> String {
    let sender = name(of: address)
    switch mismatch {
    case .interval(let theirs):
      return "\(sender) advertises every \(theirs), but this node's file says \(configuration.interval): "
        + "'interval' must be the same on all nodes"
    case .addresses(let missingThere, let missingHere):
      var parts: [String] = []
      if !missingThere.isEmpty { parts.append("lacks \(missingThere.list)") }
      if !missingHere.isEmpty { parts.append("has \(missingHere.list), which this node's file does not have") }
      return "\(sender) \(parts.joined(separator: " and ")): 'addresses' must be the same on all nodes"
    case .anotherCluster(usesAddresses: false):
      return
        "\(sender) uses VRID \(configuration.advertisedVRID) for other addresses: two clusters use the same VRID on this network"
        + " (choose another 'vrid')"
    case .anotherCluster(usesAddresses: true):
      return
        "\(sender) advertises \(configuration.addresses.map(\.ip).filter { !$0.isLinkLocal }.list) too: another"
        + " cluster uses this address (choose another), or this node's file lacks a node"
    case .activeDespiteOwner(let theirs):
      return "\(sender) advertises priority \(theirs), though this node owns the addresses (priority 255)"
    case .secondOwner:
      return "\(sender) and this node both have priority 255, but only one node can own the addresses "
        + "(use 255 only for the host that permanently has them, or for none)"
    }
  }

  /// Why a packet was discarded, with both sides' values if the packet shows them.
  public func text(for reason: DiscardReason, of datagram: ReceivedDatagram) -> String {
    let payload = datagram.payload
    switch reason {
    case .ttl:
      return
        "TTL \(datagram.hopLimit), but \(configuration.minimumHopLimit) is needed: the packet crossed a router,"
        + " or its sender does not set 255 (keepalived: unicast_ttl 255)"
    case .version:
      let theirs = payload.first.map { Int($0 >> 4) } ?? 0
      return "version \(theirs), but \(configuration.name) uses version \(configuration.version.rawValue):"
        + " 'version' must be the same on all nodes"
    case .intervalMismatch:
      let theirs = payload.count > Self.intervalOffset ? Int(payload[Self.intervalOffset]) : 0
      return "an interval of \(theirs)s, but \(configuration.name) uses \(configuration.interval):"
        + " version 2 needs the same 'interval' on all nodes"
    case .authentication:
      return authenticationText(payload)
    case .destination
    where configuration.transport == .unicast && datagram.destination != datagram.destination.family.vrrpGroup:
      return "sent to \(datagram.destination), which is not this node's address in the cluster file"
    case .destination:
      let ours = configuration.transport == .unicast ? "uses unicast" : "uses multicast"
      return "sent to \(datagram.destination), but \(configuration.name) \(ours): "
        + "'transport' must be the same on all nodes"
    case .type, .length, .checksum, .vrid, .addressCount, .interval, .linkLocal, .peer, .carp, .unsigned, .unknownKey,
      .signature, .stale, .replay:
      return reason.message
    }
  }

  /// How a packet's authentication differs from this node's. The text never includes a password.
  private func authenticationText(_ payload: [UInt8]) -> String {
    let authType = payload.count > Self.authTypeOffset ? payload[Self.authTypeOffset] : 0
    return switch (authType, configuration.password) {
    case (0, _): "no password, but this node has one"
    case (1, nil): "a password, but this node has none"
    case (1, _): "a different password (only the first 8 bytes count)"
    case (let type, _): "authentication of type \(type), which is not supported"
    }
  }

  /// A message about the present split brain; nil if there is none.
  public func text(for splitBrain: SplitBrain) -> String? {
    splitBrain.present.map { present in
      "\(configuration.name): \(name(of: present.other)) is Active too, with priority \(present.priority): two nodes answer for "
        + configuration.addresses.map(\.ip).list
    }
  }

  func text(forEndOf episode: SplitBrain.Episode, isActive: Bool) -> String {
    let other = name(of: episode.other)
    let change = isActive ? "\(other) is no longer Active too" : "this node is no longer Active alongside \(other)"
    return "\(configuration.name): \(change)"
  }

  public func problem(_ link: OneWayLink) -> Problem {
    var text = "\(configuration.name): \(link.to) does not receive the advertisements of \(link.from)"
    let advice: String
    switch link.cause {
    case .unknown, .network:
      var problem = Problem(
        link.cause == .network ? .silentNetwork : .oneWay, virtualRouter: configuration.name, subject: link.to, text,
        advice: "`vipctl doctor` on \(link.to)")
      problem.peer = link.from
      return problem
    case .configuration(let node):
      text += ": the cluster file of \(node) does not name \(node == link.from ? link.to : link.from)"
      advice = "`vipctl reload` on \(node), if its file is new"
    case .vrid(let theirs):
      text += ": \(link.from) uses VRID \(theirs), but \(link.to) uses \(configuration.advertisedVRID)"
      advice = "'vrid' must be the same on all nodes"
    }
    return Problem(.oneWay, virtualRouter: configuration.name, text, advice: advice)
  }
}

extension [IPAddress] {
  fileprivate var list: String { map(\.description).joined(separator: ", ") }
}
