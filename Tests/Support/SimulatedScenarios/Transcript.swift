import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// A run as text, with one line for each notable event.
public struct Transcript: Sendable {
  public enum Detail: Sendable {
    case nothing
    /// Everything except regular advertisements. A long series of equal lines is shortened.
    case notable
    /// Everything, to compare runs.
    case everything
  }

  /// Consecutive lines that differ only in their time.
  private struct Series {
    let text: String
    var count = 0
  }

  /// The most lines that a series takes. The last of them has the time of the last event, and the number of events.
  private static let maxLinesPerSeries = 6

  public private(set) var lines: [String] = []
  /// The series that the last line belongs to.
  private var series = Series(text: "")
  private let detail: Detail
  private var virtualRouters: [VRID: String]
  private let nodes: [IPAddress: String]
  /// Discards that are already in the transcript.
  private var discarded: Set<TraceEvent> = []
  /// What each node's last line says, if it is a request or a release. They are repeated.
  private var requests: [String: TraceEvent] = [:]
  private var lastTransitions: [String: Instant] = [:]

  init(of cluster: SimulatedCluster, detail: Detail) {
    self.detail = detail
    let configurations = cluster.nodes.flatMap(\.virtualRouters)
    virtualRouters = Dictionary(configurations.map { ($0.vrid, $0.name) }, uniquingKeysWith: { first, _ in first })
    let addresses = cluster.nodes.flatMap { node in
      node.virtualRouters.flatMap(\.families).map { ($0.localAddress, node.name) }
    }
    nodes = Dictionary(addresses, uniquingKeysWith: { first, _ in first })
  }

  public var text: String { lines.map { $0 + "\n" }.joined() }

  /// A hash of the text, to compare runs: FNV-1a, 64 bits.
  public var digest: UInt64 {
    text.utf8.fnv1aHash
  }

  mutating func record(_ step: Step) {
    guard detail != .nothing else { return }
    var sendings: [Sending] = []
    func copy(_ other: Sending) -> Bool {
      guard let first = sendings.first else { return true }
      return first.advertisement == other.advertisement && !sendings.contains { $0.receiver == other.receiver }
    }
    // Copies of an advertisement to several receivers share a line.
    for event in step.trace {
      if case .sent(let sending) = event, copy(sending) {
        sendings.append(sending)
        continue
      }
      write(sendings, at: step.time)
      sendings = []
      if case .sent(let sending) = event { sendings = [sending] } else { write(event, at: step.time) }
    }
    write(sendings, at: step.time)
  }

  private mutating func write(_ time: Instant, _ subject: String, _ words: String) {
    requests[subject] = nil
    let padding = String(repeating: " ", count: max(0, 8 - subject.utf8.count))
    let text = "\(subject)\(padding)  \(words)"
    if text != series.text { series = Series(text: text) }
    series.count += 1

    let line = "\(time.transcriptText)  \(text)"
    if detail == .notable, series.count > Self.maxLinesPerSeries {
      lines[lines.count - 1] = "\(line) (the last of \(series.count) in a row)"
    } else {
      lines.append(line)
    }
  }

  private mutating func write(_ sendings: [Sending], at time: Instant) {
    let shown = detail == .everything ? sendings : sendings.filter { !$0.isRoutine || $0.passage == .lost }
    guard let first = shown.first else { return }
    let receivers = shown.map { sending in
      switch sending.passage {
      case .arrives: sending.receiver
      case .lost: "\(sending.receiver) (lost)"
      case .cut: "\(sending.receiver) (cut)"
      }
    }
    let router = name(first.advertisement.vrid)
    let priority = first.advertisement.priority.fieldValue
    let family = first.family == .ipv4 ? "" : " over IPv6"
    write(time, first.sender, "\(router): advertises \(priority)\(family) to \(receivers.joined(separator: ", "))")
  }

  private mutating func write(_ event: TraceEvent, at time: Instant) {
    switch event {
    case .incident(let incident):
      write(time, "**", "\(incident)")
    case .noticed(let node, .tracker(let tracker, let isUp)):
      write(time, node, "sees \(tracker) \(isUp ? "up" : "down")")
    case .polled(let node, let check, let hasPassed):
      write(time, node, "a run of \(check) \(hasPassed ? "passes" : "fails")")
    case .noticed(let node, .demoted(let vrid, let isDemoted)):
      write(time, node, "\(name(vrid)): \(isDemoted ? "demoted" : "no longer demoted")")
    case .noticed(_, .started), .noticed(_, .stopped), .noticed(_, .link), .noticed(_, .reloaded),
      .noticed(_, .drained), .noticed(_, .pinned), .noticed(_, .damped), .noticed(_, .unrepaired),
      .noticed(_, .unrouted), .noticed(_, .ownTrouble):
      break  // The event or its transitions have their own lines.
    case .transition(let node, let vrid, let transition):
      write(time, node, "\(name(vrid)): \(transition.to.rawValue), \(words(transition.reason))")
      lastTransitions[node] = time
    case .followed(let node, let vrid, let role):
      // That is usual with a transition.
      if lastTransitions[node] != time { write(time, node, "\(name(vrid)): runs its programs for \(role.rawValue)") }
    case .script(let node, let vrid, let role):
      write(time, node, "\(name(vrid)): starts its script for \(role)")
    case .handover: break  // The request has its own line.
    case .installed(let node, let vrid, let addresses):
      write(time, node, "\(name(vrid)): installs \(list(addresses.map(\.address)))")
    case .removed(let node, let vrid, let addresses):
      write(time, node, "\(name(vrid)): removes \(list(addresses.map(\.address)))")
    case .expired(let node, let vrid, let addresses):
      write(time, node, "\(name(vrid)): loses \(list(addresses.map(\.address))), whose lease has ended")
    case .taken(let node, let vrid, let addresses):
      write(time, node, "\(name(vrid)): another program removes \(list(addresses.map(\.address)))")
    case .announced(let announcement):
      write(
        time, announcement.node,
        "\(name(announcement.vrid)): announces \(announcement.address)"
          + (announcement.holder == announcement.node ? "" : " at \(announcement.holder)"))
    case .learned(let client, let address, let node):
      write(time, client, "finds \(address) at \(node)")
    case .named(let node, let successor, let vrid):
      guard detail == .everything || requests[node] != event else { return }
      write(time, node, "\(name(vrid)): asks \(successor) to take over")
      requests[node] = event
    case .moved(let node, let move) where move.from == move.to:
      write(time, node, "\(move.virtualRouter): records that \(move.cause)")
    case .moved(let node, let move):
      write(
        time, node, "\(move.virtualRouter): records \(move.from ?? "no node") → \(move.to ?? "no node"): \(move.cause)")
    case .discarded(let node, let reason, let vrid):
      guard detail == .everything || discarded.insert(event).inserted else { return }
      write(time, node, "\(vrid.map { name($0) } ?? "vrid unknown"): discards an advertisement: \(reason.rawValue)")
    case .spinning(let node):
      write(time, node, "asks for a deadline that is past")
    case .sent: break  // Written above, together with its copies.
    }
  }

  private func name(_ vrid: VRID) -> String { virtualRouters[vrid] ?? "vrid \(vrid)" }

  private func name(_ router: ActiveRouter) -> String { nodes[router.address] ?? "\(router.address)" }

  private func list(_ addresses: [InterfaceAddress]) -> String { addresses.map(\.description).joined(separator: ", ") }

  private func words(_ reason: Transition.Reason) -> String {
    switch reason {
    case .startup: "takes part"
    case .addressOwner: "owns the addresses"
    case .noAdvertisement: "no advertisement"
    case .silence(let router): "\(name(router)) went silent"
    case .released(let router): "\(name(router)) released"
    case .preemption(let router): "preempts \(name(router))"
    case .moved(let router): "moved from \(name(router))"
    case .unheard(let router): "\(name(router)) does not hear it, gives way"
    case .superseded(let router): "\(name(router)) has the better claim, \(router.priority.fieldValue)"
    case .blocker(let blocker): words(blocker)
    case .absence(let duration): "was away for \(duration.shortText)"
    case .resumption: "resumes"
    }
  }

  private func words(_ blocker: ParticipationBlocker) -> String {
    switch blocker {
    case .stopped: "stops"
    case .drained: "is drained"
    case .reconfigured: "the file changed"
    case .removed: "the file no longer names it"
    case .interfaceMissing(let interface): "no interface \(interface)"
    case .interfaceDown(let interface): "\(interface) is down"
    case .interfaceReplaced(let interface): "another \(interface)"
    case .addressNotHeld(let address): "no interface holds \(address)"
    case .addressOnLoopback(let interface, let address): "\(address) is on \(interface)"
    case .peersElsewhere(let own): "no other node in the network of \(own)"
    case .linkLocalMissing(let name): "\(name) has no link-local address"
    case .groupJoinFailed(let cause): cause
    case .addressNotOn(let interface, let address): "\(interface) does not hold \(address)"
    case .networkMissing(let address): "no interface for \(address)"
    case .networkFailed(let cause): cause
    case .leaseNotRenewed: "its leases are not renewed"
    case .addressesRefused(let words): "addresses refused: \(words)"
    case .firewall: "its firewall refuses its packets"
    case .trackerDown(let tracker): "\(tracker) is down"
    case .unhealthy(let tracker): "\(tracker) is down, and unfit nodes hold nothing"
    case .notPrimary: "is not the primary"
    case .trackerUnchecked(let tracker): "\(tracker) was not checked yet"
    }
  }
}

extension Instant {
  /// Seconds with six digits: `   3.394531`.
  var transcriptText: String {
    let microseconds = sinceBoot.wholeMicroseconds
    let whole = String(microseconds / 1_000_000)
    let fraction = String(microseconds % 1_000_000)
    return String(repeating: " ", count: max(0, 4 - whole.utf8.count)) + whole + "."
      + String(repeating: "0", count: 6 - fraction.utf8.count) + fraction
  }
}

extension Duration {
  /// In the largest unit that gives a whole number: `2s`, `20ms`, `300us`.
  var shortText: String {
    let microseconds = wholeMicroseconds
    if microseconds.isMultiple(of: 1_000_000) { return "\(microseconds / 1_000_000)s" }
    if microseconds.isMultiple(of: 1000) { return "\(microseconds / 1000)ms" }
    return "\(microseconds)us"
  }
}

extension ExternalEvent: CustomStringConvertible {
  /// The event as a scenario file has it.
  public var description: String {
    switch self {
    case .start(let node): "start \(node)"
    case .startPlain(let node): "start-plain \(node)"
    case .crash(let node): "crash \(node)"
    case .stop(let node): "stop \(node)"
    case .kill(let node): "kill \(node)"
    case .move(let node, let successor): "move \(node) \(successor)"
    case .drain(let node, let isForced): "drain \(node)\(isForced ? " forced" : "")"
    case .resume(let node): "resume \(node)"
    case .overrule(let node): "overrule \(node)"
    case .freeze(let node): "freeze \(node)"
    case .thaw(let node): "thaw \(node)"
    case .stall(let node, let duration): "stall \(node) \(duration.shortText)"
    case .delay(let node, let duration): "delay \(node ?? "switch") \(duration.shortText)"
    case .linkDown(let node): "link \(node) down"
    case .linkUp(let node): "link \(node) up"
    case .flush(let node): "flush \(node)"
    case .hang(let node, let isHanging): "\(isHanging ? "hang" : "unhang") \(node)"
    case .port(let node, let isOpen): "port \(node) \(isOpen ? "up" : "down")"
    case .route(let node, let isThere): "route \(node) \(isThere ? "up" : "down")"
    case .spoofingFilter(let node, let isUp): "spoofing-filter \(node) \(isUp ? "up" : "down")"
    case .firewall(let node, let isUp): "firewall \(node) \(isUp ? "up" : "down")"
    case .manual(let node, let isThere): "manual \(node) \(isThere ? "up" : "down")"
    case .fail(let check, let node, let runs): "fail \(check) on \(node) runs \(runs)"
    case .tracker(let tracker, let node, let isUp): "tracker \(tracker) on \(node) \(isUp ? "up" : "down")"
    case .reload(let node, _): "reload \(node)"
    case .cut(let from, let to, let family): "cut \(from) > \(to)\(family.map { " \($0.rawValue)" } ?? "")"
    case .block(let from, let to): "block \(from) > \(to)"
    case .partition(let groups): "partition \(groups.map { $0.joined(separator: " ") }.joined(separator: " | "))"
    case .heal: "heal"
    case .quality(let quality): "network \(quality)"
    case .linkQuality(let quality, let from, let to): "network \(from) > \(to) \(quality)"
    case .newHardwareAddress(let node): "hardware \(node)"
    case .unknownHost(let isThere): "unknown-host \(isThere ? "up" : "down")"
    case .attack(let packets, let duration): "attack \(packets) within \(duration.shortText)"
    case .on(let network, let incident): "on \(network) \(incident)"
    }
  }
}

extension LinkQuality: CustomStringConvertible {
  public var description: String {
    var words = ["latency \(latency.shortText)"]
    if jitter > .zero { words.append("jitter \(jitter.shortText)") }
    if lossPerMille > 0 { words.append("loss \(lossPerMille)/1000") }
    if duplicationPerMille > 0 { words.append("duplication \(duplicationPerMille)/1000") }
    if reorderingPerMille > 0 {
      words.append("reordering \(reorderingPerMille)/1000 by \(reorderingDelay.shortText)")
    }
    return words.joined(separator: " ")
  }
}
