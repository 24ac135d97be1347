import Configuration
import NetworkTypes
import Testing

@testable import Status

/// What a restart would do, and which addresses a node leaves out.
struct FileLedgerTests {
  private static func file(_ hosts: Int...) throws -> ClusterConfiguration {
    let addresses = hosts.map { "10.0.10.\($0)/24" }.joined(separator: ", ")
    let text =
      "cluster: c\nnodes: [{name: a, address: 10.0.10.1}]\nvirtual_routers: [{name: web, vrid: 1, addresses: [\(addresses)]}]"
    return try ClusterFile.parse(text: text, fileName: "").get()
  }

  private func at(_ seconds: Int) -> Instant { Instant(sinceBoot: .seconds(seconds)) }

  private func ledger(saved: Set<IPAddress> = [], after events: [FileLedger.Event] = []) throws -> FileLedger {
    var ledger = FileLedger(path: "vipd.yaml", inEffect: try Self.file(39, 40), saved: saved)
    for event in events { ledger.handle(event, at: at(0)) }
    return ledger
  }

  private func onDisk(_ file: ClusterConfiguration, node: String? = "a", rejection: String? = nil) -> FileLedger.Event {
    .examined(.edited(.init(file, node: node.flatMap { NodeName($0) }, rejection: rejection)), begin: at(0))
  }

  @Test("The status and the commands give the same answer about a restart")
  func outlook() throws {
    let edit = try Self.file(39, 77)
    let refusal = FileLedger.Event.tried(edit, isRefused: true, inUse: [])
    let rows: [(events: [FileLedger.Event], warning: String?, obstacle: String?)] = [
      ([], nil, nil),
      ([onDisk(edit)], "would apply it untried", nil),
      ([onDisk(edit), refusal], "although a reload refuses it", "a reload refuses"),
      ([onDisk(edit), refusal, .tried(edit, isRefused: false, inUse: [])], "would apply it untried", nil),
      ([onDisk(edit, rejection: "no interface")], "although a reload refuses it", "a reload refuses"),
      ([onDisk(edit, node: nil)], "would fail, because it no longer names", "would not start again"),
      ([.examined(.invalid, begin: at(0))], "would fail, because it is invalid", "would not start again"),
      ([.examined(.unknown, begin: at(0))], nil, "could not read"),
      ([onDisk(edit), .examined(.unknown, begin: at(0))], "would apply it untried", nil),
      ([refusal, .examined(.unchanged, begin: at(0))], nil, nil),
    ]
    for row in rows {
      let ledger = try ledger(after: row.events)
      #expect(
        ledger.problems.map { $0.text.contains(row.warning ?? "") } == (row.warning == nil ? [] : [true]), "\(row)")
      #expect(
        ledger.restartObstacle.map { $0.contains(row.obstacle ?? "") } == row.obstacle.map { _ in true }, "\(row)")
    }
  }

  @Test("A refusal outlasts a rollout and its rollback, and ends once its file has been applied")
  func rollback() throws {
    let edit = try Self.file(39, 77)
    var ledger = try ledger(after: [
      .tried(edit, isRefused: true, inUse: [ip(77)]), .applied(Self.file(39, 41), withholding: []),
      .applied(Self.file(39, 40), withholding: []), onDisk(edit),
    ])
    #expect(ledger.restartOutlook == .appliesRefusedFile && ledger.addressesInUse == [ip(77)])
    ledger.handle(.applied(edit, withholding: []), at: at(1))
    #expect(ledger.restartOutlook == .same && ledger.addressesInUse == [])
    for event in [.applied(try Self.file(39, 40), withholding: []), onDisk(edit)] { ledger.handle(event, at: at(2)) }
    #expect(ledger.restartOutlook == .appliesUntriedFile && ledger.addressesInUse == [])
  }

  @Test("A refusal still counts if a rollback has undone its forced file, and has left that on disk")
  func forcedRollback() throws {
    let edit = try Self.file(39, 77)
    let ledger = try ledger(after: [
      .tried(edit, isRefused: true, inUse: [ip(77)]), .applied(edit, withholding: []),
      .applied(Self.file(39, 40), withholding: [], isRollback: true), onDisk(edit),
    ])
    #expect(ledger.restartOutlook == .appliesRefusedFile && ledger.addressesInUse == [ip(77)])
  }

  @Test("A file that was applied by force is not refused again after a comment was added to it")
  func commentInForcedFile() throws {
    let edit = try Self.file(39, 77)
    let ledger = try ledger(after: [
      .tried(edit, isRefused: true, inUse: [ip(77)]), .applied(edit, withholding: []), onDisk(edit),
    ])
    #expect(ledger.restartOutlook == .appliesUntriedFile)
  }

  @Test("A rejection ends only with a comparison that has begun after it")
  func rejection() throws {
    var ledger = try ledger()
    ledger.handle(.rejected("why"), at: at(5))
    ledger.handle(.examined(.unchanged, begin: at(4)), at: at(6))
    #expect(ledger.rejection == "why")
    ledger.handle(.examined(.unchanged, begin: at(6)), at: at(7))
    #expect(ledger.rejection == nil)
  }

  /// Each letter is a probe, 3 s after the last: silent beside a peer, silent and alone, answered, or without a carrier.
  @Test(
    "A withheld address is free after three silent probes beside a peer, or after a minute alone",
    arguments: [
      ("ppp", true), ("pp", false), ("ppApp", false), ("pp-pp", false), (String(repeating: "s", count: 20), false),
      (String(repeating: "s", count: 21), true), (String(repeating: "ssssssssss-", count: 5), false),
    ])
  func silence(probes: String, isFree: Bool) throws {
    var ledger = try ledger(saved: [ip(40), ip(99)])
    for (number, letter) in probes.enumerated() {
      let probe = WithheldAddresses.Probe(
        answered: letter == "A" ? [ip(40)] : [], silent: "ps".contains(letter) ? [ip(40)] : [],
        hasNetwork: letter == "p")
      ledger.handle(.probed(probe), at: at(number * 3))
    }
    #expect(ledger.withheld.all == (isFree ? [] : [ip(40)]) && ledger.addressesInUse == ledger.withheld.all)
    #expect((ledger.restartObstacle == nil) == isFree)
  }

  @Test(
    "A suspect is left out in silence, and only until its first probe, unless a host answers", arguments: [true, false])
  func suspect(answers: Bool) throws {
    var ledger = try ledger(after: [.suspected([ip(40)])])
    #expect(ledger.withheld.all == [ip(40)] && ledger.problems.isEmpty && ledger.addressesInUse.isEmpty)
    ledger.handle(.probed(.init(answered: [], silent: [], unasked: [ip(40)], hasNetwork: true)), at: at(1))
    #expect(ledger.withheld.suspected == [ip(40)])
    ledger.handle(.probed(.init(answered: answers ? [ip(40)] : [], silent: [], hasNetwork: true)), at: at(1))
    #expect(ledger.withheld.all == (answers ? [ip(40)] : []) && ledger.problems.count == ledger.withheld.all.count)
  }
}
