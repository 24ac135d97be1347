// Turns the protocol's values into messages with node names, for the log, events, and `vipctl status`.

import NetworkTypes
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// Writes messages about one virtual router.
public struct MessageFormatter {
  private var configuration: VirtualRouterConfiguration
  private var now: Instant

  public init(configuration: VirtualRouterConfiguration, now: Instant) {
    self.configuration = configuration
    self.now = now
  }

  /// A sender's name, as in `swarm1 (10.0.10.31)`, or only the address if the file does not have it.
  public func name(of address: IPAddress) -> String {
    configuration.peer(at: address).map { "\($0.node) (\(address))" } ?? address.description
  }

  /// Why the state changed. It follows "backup → active: ".
  ///
  /// - Parameter health: this node's trackers at that time, if they may have lowered its priority.
  public func cause(of reason: Transition.Reason, health: EffectivePriority? = nil) -> String {
    switch reason {
    case .startup: "participates from now on"
    case .addressOwner: "priority 255: this node owns the addresses"
    case .noAdvertisement: "no advertisement was received"
    case .silence(let predecessor):
      "no advertisement from \(name(of: predecessor.address)) for \((now - predecessor.heard).inWords)"
    case .released(let predecessor): "\(name(of: predecessor.address)) released the role"
    case .preemption(let predecessor):
      "\(name(of: predecessor.address)) advertised priority \(predecessor.priority.fieldValue), which is lower than this node's"
    case .moved(let predecessor): "an admin has moved the addresses here from \(name(of: predecessor.address))"
    case .superseded(let successor) where configuration.isPinned(successor):
      "an admin has moved the addresses to \(name(of: successor.address))"
    case .superseded(let successor):
      "\(name(of: successor.address)) won the election with priority \(successor.priority.fieldValue)"
        + adjustedPriority(health)
    case .unheard(let other):
      "\(name(of: other.address)) stays Active with priority \(other.priority.fieldValue), because it does not receive this"
        + " node or does not have it in its file; leaving the addresses to it until it does"
    case .blocker(let blocker): configuration.sentence(for: blocker)
    case .absence(let absence):
      "vipd stood still for \(absence.inWords), so another node may have taken over"
    case .noQuorum: "no majority of the nodes has renewed the lease (when_cut_off: release)"
    case .resumption: "vipd restarted before another node could take over"
    }
  }

  /// This node's priority, for the end of a sentence; empty unless trackers have changed it.
  private func adjustedPriority(_ health: EffectivePriority?) -> String {
    guard let health, !health.adjustments.isEmpty else { return "" }
    return "; this node has \(arithmetic(of: health))"
  }

  /// Why the node is, or is not, Active now.
  package func standing(of router: Router) -> String {
    let failure = router.binding.vrrpFailure.map { failure in
      "; \(failure.sentence), so VRRP can be neither sent nor received: the nodes use hellos on the other networks instead"
    }
    var text = protocolStanding(of: router)
    if router.isActive, router.participation.probation.end != nil {
      let priority = router.election.advertisedFitness.priority
      text += "; no other host had answered when it took over, so it advertises priority \(priority) for now"
    }
    return text + (failure ?? "")
  }

  private func protocolStanding(of router: Router) -> String {
    switch router.role {
    case .initialize: return configuration.sentence(for: router.blocker ?? .stopped)
    case .backup: return router.blocker?.sentence ?? backupStanding(router)
    case .active:
      let problem = router.blocker.map { "; " + $0.sentence } ?? failedTrackers(router.participation.health)
      if router.participation.isPinned {
        return "an admin has moved the addresses here (until `vipctl resume`)\(problem)"
      }
      // Times in the message are relative to the transition.
      let then = MessageFormatter(configuration: configuration, now: router.statistics.since)
      return "became Active: \(then.cause(of: router.statistics.takeover ?? .startup))\(problem)"
    }
  }

  /// The failed trackers of an Active Router, for the end of a sentence.
  private func failedTrackers(_ health: EffectivePriority) -> String {
    let failed = health.adjustments.filter { $0.weight < 0 }.map(\.tracker)
    guard !failed.isEmpty else { return "" }
    return "; unhealthy (\(failed.joined(separator: ", "))), but no healthier node took over"
  }

  private func backupStanding(_ router: Router) -> String {
    let ours = "this node has \(arithmetic(of: router.participation.health))"
    if router.election.phase.awaitsQuorum, let voting = router.quorum?.voting {
      return "waits for a majority: \(voting.obstacle(at: now))"
    }
    if router.isOccupied { return "another host answers for the address" }
    guard let active = router.election.holder else {
      let rest = max(.zero, (router.election.router.deadline ?? now) - now)
      return "no advertisement yet; becomes Active in \(rest.inWords) unless one arrives"
    }
    let holder = name(of: active.address)
    guard case .contending(let theirs) = active.priority else { return "\(holder) released the role; \(ours)" }
    if router.isPinned(to: active) {
      return "an admin has moved the addresses to \(holder) (until `vipctl resume` there)"
    }
    let prospect = prospect(router, beside: active).map { ", " + $0 } ?? ""
    return "\(holder) is Active with priority \(theirs); \(ours)\(prospect)"
  }

  /// When a Backup takes over from a holder of lower priority, or why it does not, as the holder says.
  private func prospect(_ router: Router, beside holder: ActiveRouter) -> String? {
    guard router.participation.fitness.priority > holder.priority.fieldValue else { return nil }
    let member = router.members.states.current(holder.address, at: now)
    if let member, router.isUnheard(by: member) {
      return "but \(name(of: holder.address)) does not receive this node's hellos"
    }
    guard let obstacle = router.succession(at: now)[router.primaryAddress] else {
      return "so this node takes over shortly"
    }
    switch obstacle {
    case .priority: return nil
    case .betterNode: return "but a better node comes first"
    case .otherFile: return "but waits until both have the same cluster file"
    case .oneWayLink: return "but this node has missed the holder's hellos"
    case .notReady, .noTakeover:
      return "but the last handover was aborted: \(router.sentence(for: obstacle, of: .member(router.primaryAddress)))"
    case .ineligible:
      return router.quorum?.isElectable == false
        ? "but cannot get a majority now" : "but some nodes' cluster files do not name this node yet"
    case .noFailback:
      guard configuration.preemption != .never, let node = router.memberThatMissesThisNode(at: now) else {
        return "but preempt is false"
      }
      return "but \(node) does not receive this node's hellos"
    case .delay:
      let failures = router.participation.damping.failures
      let cause = failures > 1 ? "has failed \(failures) times, so it " : ""
      let rest = max(.zero, (router.participation.dampingEnd ?? now) - now)
      return "but \(cause)must stay healthy for another \(rest.inWords) before it takes over from a healthy node"
    }
  }

  /// A priority with its calculation, as in `80 (200 − 120 docker)`, or only the number if no tracker changes it.
  func arithmetic(of health: EffectivePriority) -> String {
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

  /// How another router's advertisements differ from this node's file, and the fix.
  func text(for mismatch: ConfigMismatch, by address: IPAddress) -> String {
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
  func text(for reason: DiscardReason, of datagram: ReceivedDatagram) -> String {
    let payload = datagram.payload
    switch reason {
    case .ttl:
      return
        "TTL \(datagram.hopLimit), but \(configuration.minimumHopLimit) is needed: the packet crossed a router,"
        + " or its sender does not set 255 (keepalived: unicast_ttl 255; here: minimum_ttl)"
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
  func text(for splitBrain: SplitBrain) -> String? {
    splitBrain.present.map { present in
      "\(configuration.name): \(name(of: present.other)) is Active too, with priority \(present.priority): two nodes answer for "
        + configuration.addresses.map(\.ip).list
    }
  }

  func text(forEndOf episode: SplitBrain.Episode, isActive: Bool) -> String {
    let other = name(of: episode.other)
    let change = isActive ? "\(other) is no longer Active too" : "this node is no longer Active beside \(other)"
    let length = episode.last > episode.began ? (episode.last - episode.began).inWords : "only a moment"
    return "\(configuration.name): \(change); the split brain lasted \(length)"
  }

  func problem(_ link: OneWayLink) -> Problem {
    var text = "\(configuration.name): \(link.to) does not receive the advertisements of \(link.from)"
    let advice: String
    switch link.cause {
    case .unknown:
      var problem = Problem(
        .oneWay, virtualRouter: configuration.name, subject: link.to, text, advice: "`vipctl doctor` on \(link.to)")
      problem.peer = link.from
      return problem
    case .file(let node):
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
