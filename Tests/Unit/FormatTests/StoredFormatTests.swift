import Configuration
import ConfigurationFiles
import Failover
import FoundationEssentials
import NetworkTypes
import Peers
import Status
import Synchronization
import TestTraits
import Testbed
import Testing
import TextOutput
import VRRP

@testable import Daemon

/// The files that vipd stores: those of the last release open whole, and it can read what this version writes.
@Suite("Stored formats", .usesRealTime)
struct StoredFormatTests {
  private func read(_ text: String) -> (state: SavedState, losses: [String]) { SavedState.read(Array(text.utf8)[...]) }

  // MARK: state.json

  @Test("A state file with a timed drain, a demotion, and the hooks' roles")
  func state() throws {
    let (state, losses) = read(try LastRelease.text("state.json"))
    #expect(losses == [])
    #expect(state.boot == "ea7f07cb-1a26-4907-b418-bc6c6cdf97a0")
    let drain = try #require(state.drain)
    #expect(drain.isForced && drain.length == .seconds(3600) && drain.until == 1_799_128_556.745817)
    #expect(drain.end?.sinceBoot.components.seconds == 4010)
    #expect(state.hookRoles?.roles == ["main": .fault, "second": .fault])
    #expect(state.hookRoles?.time.sinceBoot.components.seconds == 417)
    #expect(
      state.meshServices == [MeshService(name: "web_proxy", ports: [80, 443], hasHostPorts: false, isRunning: true)])
    #expect(state.reachedTargets == ["1abe496f5355c288", "47b09d7ce5c9fea8"])

    let members = try #require(state.members)
    #expect(members.vipds.map(\.description) == ["10.0.10.32"] && members.others.map(\.description) == ["10.0.10.33"])
    #expect(members.isComplete)
    let cause = "10.0.10.40 was unreachable: port 8080 of 10.0.10.40 times out from n2"
    #expect(members.demotions == [VRID(rawValue: 39)!: Demotion(cause: cause)])
  }

  @Test(
    "Each kind of demotion keeps its name in the state file",
    arguments: [
      ("unreachable_holder", Demotion.Kind.unreachableHolder), ("closed_standby", .closedStandby),
      ("expired", .expired),
    ])
  func demotion(name: String, kind: Demotion.Kind) throws {
    try expect(Demotion(kind, cause: "closed"), isWrittenAs: #"{"cause":"closed","kind":"\#(name)"}"#)
  }

  @Test("A state file with a pin")
  func pin() throws {
    #expect(read(try LastRelease.text("state-pinned.json")).state.members?.pinned?.map(\.rawValue) == [41])
  }

  @Test("The state is written with the same keys and values, and a version", arguments: ["state", "state-pinned"])
  func writtenState(name: String) throws {
    let text = try LastRelease.text("\(name).json")
    let state = read(text).state
    try expect(state, isWrittenAs: text)
    try expect(state, isWrittenAs: #"{"version":1}"#)
    #expect(read(try JSON.line(state)).state == state)
  }

  @Test("Unknown keys in the state file lose nothing")
  func unknownKeys() {
    let (state, losses) = read(#"{"new":[1],"drain":{"isForced":true,"new":1},"members":{"chosen":[12],"new":{}}}"#)
    #expect(losses == [])
    #expect(state.drain?.isForced == true && state.members?.pinned?.map(\.rawValue) == [12])
  }

  @Test("A part of the state file that cannot be read is reported, and the others stay")
  func damagedState() {
    let (state, losses) = read(#"{"drain":"soon","members":{"isComplete":true,"chosen":7}}"#)
    #expect(losses == ["a drain, which has now ended", "a `vipctl move` to this node"])
    #expect(state.members?.isComplete == true)
    #expect(read(#"{"boot":"ea"#).losses == ["the file: any drain, pin, or demotion has ended"])
  }

  @Test("A state file of a later format is reported, and not misread")
  func laterState() {
    let (state, losses) = read(#"{"version":2,"drain":{"isForced":true}}"#)
    #expect(state.drain == nil)
    #expect(
      losses == ["version 2 of its format, which a later vipd has written: any drain, pin, or demotion has ended"])
  }

  // MARK: history.jsonl

  /// Opens a history file with this content, as vipd does when it starts.
  private func openHistory(_ text: String) throws -> (entries: [HistoryEntry], errors: [String]) {
    let directory = FileManager.default.temporaryDirectory.path + "/vipd-history-\(UUID())"
    try Files.makeDirectory(directory)
    defer { Files.remove(directory) }
    try Files.write(text, to: "\(directory)/history.jsonl")
    let errors = Mutex<[String]>([])
    let history = History(try PersistentFile("history.jsonl", beside: "\(directory)/vipd.sock", owner: nil)) { error in
      errors.withLock { $0.append("\(error)".replacing("\(directory)/", with: "")) }
    }
    return (history.log.entries, errors.withLock { $0 })
  }

  @Test("A history with every kind of line")
  func history() throws {
    let (entries, errors) = try openHistory(LastRelease.text("history.jsonl"))
    #expect(entries.count == 64 && errors == [])
    let kinds: [String: HistoryEntry.Kind] = [
      "no other node held it": .move(from: nil, to: "n1"),
      "an admin moved it to n1": .move(from: "n2", to: "n1"),
      "n1 had been stalled for 6.05 s": .silence(.milliseconds(6054), holder: "n2"),
      "n2 and n1 were both Active for 4.76 s": .splitBrain(.milliseconds(4759), holder: "n2"),
      "unhealthy: site fails, page fails": .health(isHealthy: false, holder: "n1"),
      "healthy again": .health(isHealthy: true, holder: "n1"),
      "possibly longer: port 8081 times out": .outage(.seconds(3), observers: ["n1"]),
    ]
    for (cause, kind) in kinds { #expect(entries.first { $0.cause == cause }?.kind == kind) }

    let transitions = entries.compactMap(\.transition)
    var joined = ControlEvent(
      time: "2027-01-05T04:54:08.532Z", kind: .transition, message: "main: initialize → backup: joined the election",
      virtualRouter: "main", family: .ipv4, from: .initialize, to: .backup)
    #expect(transitions.first == joined)
    joined.time = "2027-01-05T04:54:08.545Z"
    joined.node = "n2"
    #expect(transitions.contains(joined))
  }

  @Test("Each line is written with the same keys and values, and a version")
  func writtenHistory() throws {
    for text in try LastRelease.lines("history.jsonl") {
      let line = try JSON.decode(HistoryLine.self, from: text.utf8)
      try expect(line, isWrittenAs: text)
      try expect(line, isWrittenAs: #"{"version":1}"#)
      #expect(try JSON.decode(HistoryLine.self, from: JSON.line(line).utf8).entry == line.entry)
    }
  }

  @Test("A standby change opens again, and a reader of flat entries, such as 0.11, skips it")
  func standbyChange() throws {
    let line = """
      {"standby":{"cause":"why","from":"n1","has_standby":false,"time":"2027-01-05T04:54:11.237Z","to":"n1",\
      "virtual_router":"a","virtual_routers":["a","b"]},"version":1}
      """
    let entry = try #require(try openHistory(line).entries.first)
    #expect(entry.kind == .standby(isReady: false, holder: "n1", virtualRouters: ["a", "b"]))
    #expect(try JSON.line(HistoryLine(entry)) == line)
    #expect(throws: (any Error).self) { try JSON.decode(HistoryEntry.self, from: line.utf8) }
  }

  @Test(
    "A line that cannot be read is reported, and the others stay",
    arguments: [
      "some text", #"{"cause":"why","virtual_router":"main"}"#, #"{"cause":"why" "time":"now"}"#,
      #"{"cause":"why","from":null,"time":"2027-01-05T04:54:11.237Z","to":"n1","version":2,"virtual_router":"main"}"#,
    ])
  func damagedHistory(line: String) throws {
    let good = try LastRelease.lines("history.jsonl")
    let (entries, errors) = try openHistory("\(good[0])\n\n\(line)\n\(good[1])\n\(line)\n")
    #expect(entries.count == 2)
    #expect(errors == ["history.jsonl: cannot read line 3 and 1 more, so the history is incomplete"])
  }

  @Test("A line that a power failure has cut off is skipped in silence, wherever the cut is")
  func cutHistory() throws {
    let good = try LastRelease.lines("history.jsonl")
    let pieces = (1..<good[2].count).flatMap { [String(good[2].prefix($0)), String(good[2].suffix($0))] }
    let remains = pieces + ["\0\0\0", "{\0\0}"]
    let (entries, errors) = try openHistory("\(good[0])\n\(remains.joined(separator: "\n"))\n\(good[1])\n{")
    #expect(entries.count == 2 && errors == [])
  }

  // MARK: Keys and cluster files

  @Test("The cluster key")
  func clusterKey() throws {
    let keys = try KeyFile(paths: ["\(LastRelease.directory)/key"], startsAsRoot: false).read().keys
    #expect(keys?.sealing.fingerprint == "3a15df9d" && keys?.alsoAccepted == [])
  }

  @Test("A signing key")
  func signingKey() throws {
    let text = try Secret.signingKey(in: Array(LastRelease.text("signing-key").utf8))
    let digits = Signing.Key(id: 1, text: text)?.bytes.map(\.hexadecimal).joined()
    #expect(digits == "4bd2562d9a062209649b097375d364b88ebab8660728f9b6274c604e2f75beb3")
  }

  @Test(
    "A cluster file means what `vipctl check --json` said about it",
    arguments: ["dns-pair", "every-job", "kubernetes", "nginx-pair", "swarm", "two-addresses", "two-interfaces"])
  func clusterFile(name: String) throws {
    let present = try JSONTree(CheckReport(LastRelease.cluster(name)).json())["cluster"]
    #expect(try JSONTree(LastRelease.text("cluster-files/\(name).json")).losses(in: present) == [])
  }
}
