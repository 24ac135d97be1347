import Status
import TextOutput

/// The output of `vipctl status --details`, below the overview: all nodes, the virtual routers with the details of
/// their elections, the trackers, and the peers. Pure.
struct DetailsPage {
  private static let maxListedNames = 4
  /// The most characters that are shown of a check's output.
  private static let maxOutputLength = 300

  let status: NodeStatus
  let width: Int
  let style: TextStyle

  /// The page, which ends with a newline.
  var text: String {
    [about, nodes, virtualRouters, trackers, peers, unknownSenders].filter { !$0.isEmpty }.joined(separator: "\n")
  }

  private var about: String {
    var about = "\(status.node): vipd \(status.version), up \(status.uptime.inWords)"
    about += "; \(status.configuration.file) loaded \(status.configuration.loaded.inWords) ago"
    if let fingerprint = status.fingerprint { about += "; key \(fingerprint)" }
    if let others = status.otherFingerprints, !others.isEmpty { about += ", and also accepts \(others.inWords)" }
    if let signing = status.signing { about += "; signing: \(signing)" }
    return style.paragraph(about, .dim, width: width)
  }

  /// Every node, what it holds, and what it would take over. Empty if the cluster file does not have this node, or no
  /// other one.
  private var nodes: String {
    guard status.nodes.count > 1 else { return "" }
    var table = TextTable("NODE", "HEALTH", "HOLDS", "NEXT FOR")
    for node in status.nodes {
      let next = status.summary.addresses.filter { $0.next == node.node }
      let nextFor = next.map { address in address.virtualRouter + (address.isReady ? "" : " (not ready)") }
      let isReady = next.allSatisfy(\.isReady)
      table.addRow(
        .init(node.node, .bold), health(of: node), .init(list(held(by: node)), .good),
        .init(list(nextFor), isReady ? .plain : .warning))
      for note in notes(about: node) { table.addNote(note, .warning) }
    }
    return table.rendered(width: width, style: style)
  }

  private func held(by node: ClusterNodeStatus) -> [String] {
    guard node.isAlive else { return [] }
    return node.report?.roles.filter { $0.state == .active }.map(\.name) ?? []
  }

  private func health(of node: ClusterNodeStatus) -> TextTable.Cell {
    guard let report = node.report, let lastReport = node.lastReport else { return .init("unknown", .dim) }
    guard node.isAlive else { return .init("no report for \(lastReport.inWords)", .bad) }
    if report.isDrained { return .init("drained", .warning) }
    if report.health.isHealthy { return .init("healthy", .good) }
    // Its first check is not over, or its service runs on other nodes.
    return report.health.problems.isEmpty ? .init("not ready", .dim) : .init("UNHEALTHY", .bad)
  }

  /// Another node's problems, and its version if that differs. This node's own problems are in the summary.
  private func notes(about node: ClusterNodeStatus) -> [String] {
    guard node.node != status.node, let report = node.report, node.isAlive else { return [] }
    var notes = report.health.isHealthy ? [] : report.health.problems.map(\.sentence)
    if report.version != status.version { notes.append("vipd \(report.version), and \(status.version) here") }
    return notes
  }

  /// The names of virtual routers, or only their number: a cluster may have hundreds.
  private func list(_ names: [String]) -> String {
    if names.isEmpty { return "–" }
    return names.count > Self.maxListedNames ? "\(names.count) virtual routers" : names.joined(separator: ", ")
  }

  private var virtualRouters: String {
    var table = TextTable("VIRTUAL ROUTER", "STATE", "SINCE", "HOLDER", "PRIORITY")
    for group in RouterGroup.groups(of: status) {
      addElection(of: group, to: &table)
      addAddresses(of: group, to: &table)
      addHooks(of: group, to: &table)
      addProtocolDetails(of: group, to: &table)
    }
    return table.rendered(width: width, style: style)
  }

  private func addElection(of group: RouterGroup, to table: inout TextTable) {
    let state: (cell: TextTable.Cell, reasonLabel: String) =
      switch group.state {
      case .active: (.init("ACTIVE", .good), "why")
      case .backup: (.init("backup"), "why backup")
      case .initialize: (.init("initialize", .bad), "does not participate")
      }
    table.addRow(
      .init(group.label, .bold), state.cell, .init(group.since.inWords),
      .init(group.holder, group.lacksHolder ? .bad : .plain), .init(group.priority))
    table.addNote("\(state.reasonLabel): \(group.reason)", group.state == .initialize ? .bad : .plain)
  }

  private func addHooks(of group: RouterGroup, to table: inout TextTable) {
    for hooks in status.hooks where hooks.virtualRouter == group.members[0].name {
      let progress = hooks.failure ?? (hooks.isDone ? "done" : "running for \(hooks.since.inWords)")
      table.addNote("hooks, as \(hooks.role): \(progress)", hooks.failure == nil ? .plain : .bad)
    }
  }

  private func addProtocolDetails(of group: RouterGroup, to table: inout TextTable) {
    let place = group.interfaces.isEmpty ? "no interface" : group.interfaces.joined(separator: ", ")
    let settings = group.members[0].settings
    table.addNote((["VRID \(group.vrid), \(group.families) on \(place)"] + settings).joined(separator: "; "), .dim)
    if !group.discarded.isEmpty {
      let counts = group.discarded.map { "\($0.count) \($0.reason)" }.joined(separator: ", ")
      table.addNote("discarded: \(counts)", .warning)
    }
  }

  /// The addresses in the expected state on one line, and a line for each problem.
  private func addAddresses(of group: RouterGroup, to table: inout TextTable) {
    var asExpected: [String] = []
    var notes: [(text: String, tone: Tone)] = []
    let isActive = group.state == .active
    for address in group.addresses {
      var name = address.address
      if let interface = address.interface, group.interfaces != [interface] { name += " on \(interface)" }
      let problem = address.problem.map { ": \($0)" } ?? ""
      if address.installed == isActive {
        asExpected.append(name)
        if address.problem != nil { notes.append((name + problem, .warning)) }
      } else {
        let fault = isActive ? "NOT INSTALLED" : "INSTALLED, but this node is not Active"
        notes.append(("\(fault): \(name)\(problem)", .bad))
      }
    }
    if !asExpected.isEmpty {
      table.addNote(
        "\(isActive ? "installed" : "not here"): \(asExpected.joined(separator: ", "))", isActive ? .good : .plain)
    }
    for note in notes { table.addNote(note.text, note.tone) }
  }

  private var trackers: String {
    var table = TextTable("TRACKER", "KIND", "STATE", "SINCE", "WEIGHT", "DETAIL")
    for tracker in status.trackers {
      table.addRow(
        .init(tracker.name, .bold), .init(tracker.kind), state(of: tracker), .init(tracker.since.inWords),
        .init(weight(of: tracker)), .init(tracker.detail))
      let tone: Tone = tracker.isFailing ? .warning : .dim
      if let output = tracker.furtherOutput {
        table.addNote("output: \(String(output.prefix(Self.maxOutputLength)))", tone)
      }
      if let checks = tracker.checks, let timeouts = tracker.timeouts, timeouts > 0 {
        table.addNote("\(timeouts) of \(checks) checks timed out", tone)
      }
    }
    return table.rendered(width: width, style: style)
  }

  private func state(of tracker: TrackerStatus) -> TextTable.Cell {
    if tracker.pending { return .init("pending", .dim) }
    if tracker.primary { return .init(tracker.up ? "primary" : "replica") }
    return tracker.up ? .init("up", .good) : .init("DOWN", .bad)
  }

  /// The text of the column WEIGHT. With weight 0, a failure makes the node release its addresses.
  private func weight(of tracker: TrackerStatus) -> String {
    guard let weight = tracker.weight else { return "several" }
    if weight == 0 { return "release" }
    return (weight < 0 ? "−" : "+") + "\(weight.magnitude)"
  }

  private var peers: String {
    var table = TextTable("PEER", "ADDRESS", "LAST ADVERTISEMENT")
    for peer in status.peers {
      var heard = peer.lastHeard.map { "\($0.inWords) ago" } ?? "never"
      if let priority = peer.priority, peer.lastHeard != nil {
        heard += ", priority \(priority)"
      }
      if peer.protocolVersion == 2 { heard += ", version 2" }
      if let checksum = peer.checksum { heard += ", checksum \(checksum)" }
      if status.signing != nil { heard += "; \(signing(of: peer))" }
      table.addRow(.init(peer.node, .bold), .init(peer.address), .init(heard, peer.lastHeard == nil ? .dim : .plain))
      if let fingerprint = peer.fingerprint, let carriers = peer.carriers {
        let arrival =
          carriers.isEmpty ? "no messages arrive" : "messages arrive by \(carriers.joined(separator: " and "))"
        table.addNote("key \(fingerprint); \(arrival)", .dim)
      }
    }
    return table.rendered(width: width, style: style)
  }

  private func signing(of peer: PeerStatus) -> String {
    if let key = peer.key { return "signs with key \(key)" }
    let wasHeard = peer.lastHeard != nil || peer.sendsHellos
    return wasHeard ? "does not sign" : "unknown whether it signs"
  }

  /// Routers that are not in the cluster file, but send to its multicast group.
  private var unknownSenders: String {
    var table = TextTable("UNKNOWN SENDER", "VRID", "LAST HEARD")
    for sender in status.unknownSenders {
      let heard = "\(sender.lastHeard.inWords) ago, priority \(sender.priority)"
      table.addRow(
        .init(sender.address, .bold), .init(sender.vrids.map(String.init).joined(separator: ", ")),
        .init(heard, .warning))
    }
    return table.rendered(width: width, style: style)
  }
}

extension TrackerStatus {
  /// The last check's output, unless `detail` includes it.
  fileprivate var furtherOutput: String? {
    guard let output, !output.isEmpty, !detail.contains(output) else { return nil }
    return output
  }
}
