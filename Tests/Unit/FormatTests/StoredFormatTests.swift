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

/// The files that vipd stores: those of the releases open whole, and these can read what this version writes.
@Suite("Stored formats", .usesRealTime)
struct StoredFormatTests {
  private func read(_ text: String) -> (state: SavedState, losses: [String]) { SavedState.read(Array(text.utf8)[...]) }

  // MARK: state.json

  @Test("A state file of 0.11.6 with a timed drain, a demotion, and the hooks' roles")
  func state() throws {
    let (state, losses) = read(try Release.v0_11_6.text("state.json"))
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

  @Test("A state file of 0.12.0 with a timed drain")
  func drain() throws {
    let state = read(try Release.v0_12_0.text("state.json")).state
    #expect(state.boot == "602ddfdd-d884-4e39-a466-8f4cfba496f0")
    let drain = try #require(state.drain)
    #expect(drain.isForced && drain.length == .seconds(3600) && drain.until == 1_799_219_049.0343292)
    #expect(drain.end?.sinceBoot.components.seconds == 4247)
    #expect(
      state.meshServices == [MeshService(name: "web_proxy", ports: [80, 443], hasHostPorts: false, isRunning: true)])
    #expect(state.reachedTargets == ["1abe496f5355c288", "47b09d7ce5c9fea8"])
    let members = try #require(state.members)
    #expect(members.vipds.map(\.description).sorted() == ["10.0.10.32", "10.0.10.33"])
    #expect(members.others.isEmpty && members.isComplete)
  }

  @Test("A state file of 0.12.0 with the hooks' roles")
  func hookRoles() throws {
    let state = read(try Release.v0_12_0.text("state-restart.json")).state
    #expect(state.hookRoles?.roles == ["main": .active, "second": .backup])
    #expect(state.hookRoles?.time.sinceBoot.components.seconds == 766)
  }

  @Test("A state file of 0.13.0 with a timed drain, an uplink, and the addresses that have had a holder")
  func heldAddresses() throws {
    let state = read(try Release.v0_13_0.text("state.json")).state
    let drain = try #require(state.drain)
    #expect(drain.isForced && drain.length == .seconds(3600) && drain.until == 1_799_465_668.5226128)
    let members = try #require(state.members)
    #expect(members.uplinks?.map(\.interface) == ["eth0"] && members.uplinks?.map(\.family) == [.ipv4])
    #expect(members.heldAddresses?.map(\.description).sorted() == ["10.0.10.39", "10.0.10.40", "10.0.10.41"])
  }

  @Test("A state file of 0.14.0 with a timed drain, and the digest of the cluster file in effect")
  func fileDigest() throws {
    let state = read(try Release.v0_14_0.text("state.json")).state
    let drain = try #require(state.drain)
    #expect(drain.isForced && drain.length == .seconds(3600) && drain.until == 1_799_524_014.5083063)
    #expect(state.fileDigest == "45d69aeccfdb9393")
  }

  @Test(
    "A state file with the hooks' roles, and an address for which a reload was refused",
    arguments: [Release.v0_13_0, Release.v0_14_0])
  func refusedAddresses(release: Release) throws {
    let state = read(try release.text("state-restart.json")).state
    #expect(state.hookRoles?.roles == ["main": .backup, "second": .backup])
    #expect(state.refusedAddresses?.map(\.description) == ["10.0.10.42"])
  }

  @Test("A state file with a static address that the host must give up", arguments: [Release.v0_13_0, Release.v0_14_0])
  func staticCopies(release: Release) throws {
    let state = read(try release.text("state-static.json")).state
    #expect(state.members?.staticCopies?.map(\.description) == ["10.0.10.43"])
  }

  @Test(
    "The state files of 0.13.0 and 0.14.0 with a demotion of each kind",
    arguments: [
      ("state", Demotion.Kind.unreachableHolder), ("state-closed", .closedStandby), ("state-expired", .expired),
    ])
  func storedDemotionKind(name: String, kind: Demotion.Kind) throws {
    for release in [Release.v0_13_0, Release.v0_14_0] {
      let state = read(try release.text("\(name).json")).state
      #expect(state.members?.demotions?.values.map(\.kind) == [kind], "\(release.version)")
    }
  }

  @Test(
    "The state files of 0.12.0 with a demotion of each new kind",
    arguments: [
      (
        "state", Demotion.Kind.unreachableHolder,
        "10.0.10.40 was unreachable: port 8080 of 10.0.10.40 times out from n2 and n3"
      ),
      ("state-closed", Demotion.Kind.closedStandby, "no other node can connect to port 8080 there"),
      ("state-expired", Demotion.Kind.expired, "10.0.10.40 was unreachable: port 8080 of 10.0.10.40 times out from n2"),
    ])
  func storedDemotion(name: String, kind: Demotion.Kind, cause: String) throws {
    let state = read(try Release.v0_12_0.text("\(name).json")).state
    let vrid = try #require(VRID(rawValue: 39))
    #expect(state.members?.demotions == [vrid: Demotion(kind, cause: cause)])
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

  @Test("The default routes that the host has had keep their keys in the state file")
  func uplinks() throws {
    let text =
      #"{"members":{"isComplete":false,"others":[],"uplinks":[{"family":"ipv6","interface":"eth0"}],"vipds":[]}}"#
    let (state, losses) = read(text)
    #expect(losses == [] && state.members?.uplinks?.map(\.interface) == ["eth0"])
    try expect(state, isWrittenAs: text)
  }

  @Test("A state file with a pin", arguments: Release.all)
  func pin(release: Release) throws {
    #expect(read(try release.text("state-pinned.json")).state.members?.pinned?.map(\.rawValue) == [41])
  }

  @Test("The state is written with the same keys and values, and a version", arguments: Release.all)
  func writtenState(release: Release) throws {
    for name in try release.names(prefix: "state", suffix: ".json") {
      let text = try release.text("\(name).json")
      let (state, losses) = read(text)
      #expect(losses == [], "\(name)")
      try expect(state, isWrittenAs: text)
      try expect(state, isWrittenAs: #"{"version":1}"#)
      #expect(read(try JSON.line(state)).state == state)
    }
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

  @Test("A history of 0.11.6 with every kind of line")
  func history() throws {
    let (entries, errors) = try openHistory(Release.v0_11_6.text("history.jsonl"))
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

  @Test("A history of 0.12.0 with standby changes, and the addresses of outages")
  func historyWithStandbyChanges() throws {
    let (entries, errors) = try openHistory(Release.v0_12_0.text("history.jsonl"))
    #expect(entries.count == 47 && errors == [])
    #expect(entries.compactMap(\.hasStandby) == [false, true, false, true, false, false])
    let kinds: [String: HistoryEntry.Kind] = [
      "no other node held it": .move(from: nil, to: "n1"),
      "an admin drained n1": .move(from: "n1", to: "n2"),
      "n2 is next, and ready": .standby(isReady: true, holder: "n1", virtualRouters: ["main"]),
      "n1 is next, but not ready: its port is closed": .standby(isReady: false, holder: "n2", virtualRouters: ["main"]),
      "port 8080 of 10.0.10.40 times out": .outage(.seconds(6), observers: ["n3"]),
    ]
    for (cause, kind) in kinds { #expect(entries.first { $0.cause == cause }?.kind == kind) }
    let outage = try #require(entries.first { $0.outage != nil })
    #expect(outage.addresses.map(\.description) == ["10.0.10.39", "10.0.10.40"])

    let joined = ControlEvent(
      time: "2027-01-06T06:02:03.011Z", kind: .transition, message: "main: initialize → backup: joined the election",
      virtualRouter: "main", family: .ipv4, from: .initialize, to: .backup)
    #expect(entries.compactMap(\.transition).contains(joined))
  }

  @Test("A history of 0.13.0")
  func historyWithDemotedStandby() throws {
    let (entries, errors) = try openHistory(Release.v0_13_0.text("history.jsonl"))
    #expect(entries.count == 31 && errors == [])
    let kinds: [String: HistoryEntry.Kind] = [
      "an admin drained n1": .move(from: "n1", to: "n2"),
      "n1 is next, but not ready: it is demoted": .standby(isReady: false, holder: "n2", virtualRouters: ["main"]),
      "port 8080 of 10.0.10.40 times out": .outage(.seconds(6), observers: ["n3"]),
    ]
    for (cause, kind) in kinds { #expect(entries.first { $0.cause == cause }?.kind == kind) }
  }

  @Test("A history of 0.14.0 with the cluster files that have taken effect")
  func historyWithFiles() throws {
    let (entries, errors) = try openHistory(Release.v0_14_0.text("history.jsonl"))
    #expect(entries.count == 50 && errors == [])
    #expect(entries.compactMap(\.fileChange).count == 4)
    let kinds: [String: HistoryEntry.Kind] = [
      "vipd has started with a changed file, which was not tried": .file(node: "n1"),
      "main changed; removed 10.0.10.42/24; main: addresses changed": .file(node: "n1"),
      "an admin drained n1": .move(from: "n1", to: "n2"),
      "n1 is next, but not ready: it has lost its default route": .standby(
        isReady: false, holder: "n2", virtualRouters: ["main", "second"]),
      "port 8080 of 10.0.10.40 times out": .outage(.seconds(5), observers: ["n3"]),
    ]
    for (cause, kind) in kinds { #expect(entries.first { $0.cause == cause }?.kind == kind) }
  }

  @Test("Each line is written with the same keys and values, and a version", arguments: Release.all)
  func writtenHistory(release: Release) throws {
    for text in try release.lines("history.jsonl") {
      let line = try JSON.decode(HistoryLine.self, from: text.utf8)
      try expect(line, isWrittenAs: text)
      try expect(line, isWrittenAs: #"{"version":1}"#)
      #expect(try JSON.decode(HistoryLine.self, from: JSON.line(line).utf8).entry == line.entry)
    }
  }

  @Test("A file's entry opens again, and has the form of a transition, which 0.13.0 reads")
  func fileChange() throws {
    let line =
      #"{"kind":"configuration","message":"added 10.0.10.40/24","node":"n1","time":"2027-01-05T04:54:11.237Z","version":1}"#
    let entry = try #require(try openHistory(line).entries.first)
    #expect(entry.kind == .file(node: "n1") && entry.cause == "added 10.0.10.40/24" && !entry.isMove)
    #expect(try JSON.line(HistoryLine(entry)) == line)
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
    let good = try Release.v0_11_6.lines("history.jsonl")
    let (entries, errors) = try openHistory("\(good[0])\n\n\(line)\n\(good[1])\n\(line)\n")
    #expect(entries.count == 2)
    #expect(errors == ["history.jsonl: cannot read line 3 and 1 more, so the history is incomplete"])
  }

  @Test("A line that a power failure has cut off is skipped in silence, wherever the cut is", arguments: Release.all)
  func cutHistory(release: Release) throws {
    let good = try release.lines("history.jsonl")
    let pieces = (1..<good[2].count).flatMap { [String(good[2].prefix($0)), String(good[2].suffix($0))] }
    let remains = pieces + ["\0\0\0", "{\0\0}"]
    let (entries, errors) = try openHistory("\(good[0])\n\(remains.joined(separator: "\n"))\n\(good[1])\n{")
    #expect(entries.count == 2 && errors == [])
  }

  // MARK: Keys and cluster files

  @Test(
    "The cluster key",
    arguments: [
      (Release.v0_11_6, "3a15df9d"), (Release.v0_12_0, "07df077c"), (Release.v0_13_0, "e282fd32"),
      (Release.v0_14_0, "f3bba175"),
    ])
  func clusterKey(release: Release, fingerprint: String) throws {
    let keys = try KeyFile(paths: ["\(release.directory)/key"], startsAsRoot: false).read().keys
    #expect(keys?.sealing.fingerprint == fingerprint && keys?.alsoAccepted == [])
  }

  @Test(
    "A signing key",
    arguments: [
      (Release.v0_11_6, "4bd2562d9a062209649b097375d364b88ebab8660728f9b6274c604e2f75beb3"),
      (Release.v0_12_0, "9816ea9ad767dd30fc30136c6592f1eb9c3f7f1bc9d52e32175fdfb9e5a6db3e"),
      (Release.v0_13_0, "9e0b9ee4bebf31443e47e10ee22d3e3d4ec68f9eeb753fb3933a618f1ee4d635"),
      (Release.v0_14_0, "6b3379bc597ef23915202b1185c2a2c8e9a49e968dc1cd97074c4a4b26871d09"),
    ])
  func signingKey(release: Release, expected: String) throws {
    let text = try Secret.signingKey(in: Array(release.text("signing-key").utf8))
    let digits = Signing.Key(id: 1, text: text)?.bytes.map(\.hexadecimal).joined()
    #expect(digits == expected)
  }

  @Test("A cluster file means what `vipctl check --json` said about it", arguments: Release.all)
  func clusterFiles(release: Release) throws {
    for name in try release.names(in: "cluster-files", suffix: ".yaml") {
      let present = try JSONTree(CheckReport(release.cluster(name)).json())["cluster"]
      #expect(try JSONTree(release.text("cluster-files/\(name).json")).losses(in: present) == [], "\(name)")
    }
  }

  @Test("Durations with longer unit names keep their values")
  func unitNames() throws {
    let tracker = try #require(try Release.v0_13_0.cluster("spellings").get().trackers.first)
    #expect(tracker.interval == .seconds(2) && tracker.timeout == .milliseconds(1500))
  }

  @Test("Aliases and merge keys also carry what `vipctl check --json` does not show")
  func aliases() throws {
    let merged = try Release.v0_12_0.cluster("merge-keys").get()
    let rises = Dictionary(uniqueKeysWithValues: merged.trackers.map { ($0.name.rawValue, $0.rise) })
    #expect(rises == ["site": 2, "admin": 1, "api": 2])
    let generated = try Release.v0_12_0.cluster("ansible").get()
    #expect(generated.virtualRouters.compactMap(generated.verification(of:)).count == 2)
  }
}
