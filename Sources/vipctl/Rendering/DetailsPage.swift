// The output of `vipctl status --details`, below the overview: all nodes, the virtual routers with the details of their elections, the
// trackers, and the peers. Pure.

import ControlAPI
import TextOutput

struct DetailsPage {
  let status: NodeStatus
  let width: Int
  let style: TextStyle

  init(_ status: NodeStatus, width: Int, style: TextStyle) {
    self.status = status
    self.width = width
    self.style = style
  }

  /// Ends with a newline.
  var text: String {
    [about, nodes, virtualRouters, trackers, peers, unknownSenders].filter { !$0.isEmpty }.joined(separator: "\n")
  }

  private var about: String {
    var about = "\(status.node): vipd \(status.version), up \(status.uptime.inWords)"
    if let configuration = status.configuration {
      about += "; \(configuration.file) loaded \(configuration.loaded.inWords) ago"
    }
    if let signing = status.signing { about += "; signing: \(signing)" }
    return printable(about).wrapped(to: width).map { style($0, .dim) + "\n" }.joined()
  }

  private var virtualRouters: String {
    var table = TextTable("VIRTUAL ROUTER", "STATE", "SINCE", "HOLDER", "PRIORITY")
    for group in RouterGroup.groups(of: status) {
      let (state, why): (TextTable.Cell, String) =
        switch group.state {
        case .active: (.init("ACTIVE", .good), "why")
        case .backup: (.init("backup"), "why backup")
        case .initialize: (.init("initialize", .bad), "does not participate")
        }
      table.addRow(
        .init(group.label, .bold), state, .init(group.since.inWords),
        .init(group.holder, group.isDeserted ? .bad : .plain), .init(group.priority))
      table.addNote("\(why): \(group.reason)", group.state == .initialize ? .bad : .plain)
      addAddresses(of: group, to: &table)
      for followers in status.followers ?? [] where followers.virtualRouter == group.members[0].name {
        let progress = followers.failure ?? (followers.isDone ? "done" : "running for \(followers.since.inWords)")
        table.addNote("programs and units, as \(followers.role): \(progress)", followers.failure == nil ? .plain : .bad)
      }
      let place = group.interfaces.isEmpty ? "no interface" : group.interfaces.joined(separator: ", ")
      table.addNote("VRID \(group.vrid), \(group.families) on \(place)", .dim)
      if !group.discarded.isEmpty {
        let counts = group.discarded.map { "\($0.count) \($0.reason)" }.joined(separator: ", ")
        table.addNote("discarded: \(counts)", .warning)
      }
    }
    return table.rendered(width: width, style: style)
  }

  /// The addresses in the expected state on one line, and a line for each problem.
  private func addAddresses(of group: RouterGroup, to table: inout TextTable) {
    var asExpected: [String] = []
    var notes: [(text: String, tone: Tone)] = []
    let isActive = group.state == .active
    for address in group.addresses {
      let place = address.interface.flatMap { group.interfaces == [$0] ? nil : " on \($0)" } ?? ""
      let name = address.address + place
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
        .init(tracker.name, .bold), .init(tracker.kind), Self.state(of: tracker), .init(tracker.since.inWords),
        .init(tracker.weight.map { $0 == 0 ? "release" : Self.signed($0) } ?? "several"), .init(tracker.detail))
      if !tracker.up, let output = tracker.output, !output.isEmpty, !tracker.detail.contains(output) {
        table.addNote("output: \(String(output.prefix(300)))", .warning)
      }
    }
    return table.rendered(width: width, style: style)
  }

  static func signed(_ amount: Int) -> String { (amount < 0 ? "−" : "+") + "\(amount.magnitude)" }

  private var peers: String {
    var table = TextTable("PEER", "ADDRESS", "LAST ADVERTISEMENT")
    for peer in status.peers {
      var heard = peer.lastHeard.map { "\($0.inWords) ago" } ?? "never"
      if let priority = peer.priority, peer.lastHeard != nil {
        heard += ", priority \(priority)"
      }
      if peer.protocolVersion == 2 { heard += ", version 2" }
      if let checksum = peer.checksum { heard += ", checksum \(checksum)" }
      if status.signing != nil {
        let isKnown = peer.lastHeard != nil || peer.sendsHellos == true
        heard +=
          peer.key.map { "; signs with key \($0)" } ?? (isKnown ? "; does not sign" : "; unknown whether it signs")
      }
      table.addRow(.init(peer.node, .bold), .init(peer.address), .init(heard, peer.lastHeard == nil ? .dim : .plain))
    }
    return table.rendered(width: width, style: style)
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
