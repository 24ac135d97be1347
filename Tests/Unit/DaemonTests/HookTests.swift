import Configuration
import ControlAPI
import Glibc
import HookScheduling
import HostTools
import Logging
import NetworkTypes
import RouterTypes
import Synchronization
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import Daemon
@testable import Failover
@testable import Status

/// Hooks that run for each role, and the history of transitions.
@Suite("Hooks and history", .usesRealTime)
struct HookTests {
  /// A hook that records its arguments and input in a temporary directory.
  private final class Listener {
    let directory: String
    var program: String { "\(directory)/hook" }
    var heard: String { Self.read("\(directory)/heard") }

    init(_ script: String) throws {
      var template = Array("/tmp/vipd-hook-XXXXXX".utf8CString)
      directory = String(cString: try #require(mkdtemp(&template)))
      let descriptor = open(program, O_CREAT | O_WRONLY | O_CLOEXEC, 0o755)
      let bytes = Array("#!/bin/sh\ncd \(directory)\n\(script)\n".utf8)
      _ = write(descriptor, bytes, bytes.count)
      close(descriptor)
    }

    deinit {
      for name in ["hook", "heard", "go"] { unlink("\(directory)/\(name)") }
      rmdir(directory)
    }

    static func read(_ path: String) -> String {
      let descriptor = open(path, O_RDONLY | O_CLOEXEC)
      guard descriptor >= 0 else { return "" }
      defer { close(descriptor) }
      var bytes = [UInt8](repeating: 0, count: 65_536)
      let count = Glibc.read(descriptor, &bytes, bytes.count)
      return String(decoding: bytes.prefix(max(0, count)), as: UTF8.self)
    }
  }

  private func priority(_ value: UInt8) -> AdvertisedPriority { AdvertisedPriority(fieldValue: value) }

  private func isActive(_ harness: Harness) async -> Bool {
    await harness.runningNode.status().virtualRouters.first?.state == .active
  }

  @Test("Hooks get each role in order, one at a time, as text and as JSON, including the last one")
  func order() async throws {
    let listener = try Listener(
      "echo \"$1 $VIPD_FROM $VIPD_STATE $VIPD_VIRTUAL_ROUTER $VIPD_VRID $VIPD_NODE [$VIPD_PEER] $VIPD_ADDRESSES\" >>heard\n"
        + "echo \"$VIPD_REASON\" >>heard; cat >>heard; sleep 0.05; echo end $1 >>heard")
    let keys = ["notify: [[\(listener.program), one], [\(listener.program), two]]"]
    let harness = try Harness(Harness.clusterFile(interval: "40s", keys: keys))
    func reaches(_ role: String) async throws {
      try await eventually("the hooks have run for \(role)") {
        await harness.runningNode.status().hooks.contains { $0.role == role && $0.isDone }
      }
    }
    try await reaches("backup")
    // Skew_Time depends on the last holder's interval.
    harness.hear(from: "10.0.0.2", priority: priority(250))
    harness.hear(from: "10.0.0.2", priority: .releasing)
    try await reaches("active")
    harness.hear(from: "10.0.0.2", priority: priority(250), centiseconds: 4000)
    try await reaches("backup")
    try await harness.endAndWait()

    let lines = listener.heard.split(separator: "\n").map(String.init)
    let reported = lines.filter { $0.contains("[") && !$0.hasPrefix("{") || $0.hasPrefix("end") }
    let transitions = ["initialize backup", "backup active", "active backup", "backup initialize"]
    let expected = transitions.flatMap { change in ["one \(change)", "end one", "two \(change)", "end two"] }
    #expect(reported.map { $0.split(separator: " ").prefix(3).joined(separator: " ") } == expected)
    #expect(lines.contains("one active backup ingress 12 n1 [n2] 10.0.0.9/24"))
    #expect(lines.contains("n2 is ready, and has the higher priority"))
    struct Notice: Decodable {
      var time, cluster, node, role, reason, virtualRouter: String
      var addresses: [String]
      var vrid: Int
      var from, to: StateName
      var peer: String?

      enum CodingKeys: String, CodingKey {
        case time, cluster, node, role, reason, addresses, vrid, from, to, peer
        case virtualRouter = "virtual_router"
      }
    }
    let notices = try lines.filter { $0.hasPrefix("{") }.map { try JSON.decode(Notice.self, from: $0.utf8) }
    let notice = try #require(notices.first { $0.from == .active })
    #expect(notice.cluster == "bench" && notice.virtualRouter == "ingress" && notice.vrid == 12)
    #expect(notice.to == .backup && notice.peer == "n2")
  }

  @Test("After another node was Active too, the holder's hook runs again, so that its changes are the last")
  func afterConflict() async throws {
    let listener = try Listener("echo \"$VIPD_FROM $VIPD_STATE $VIPD_REASON\" >>heard")
    let harness = try Harness(
      Harness.clusterFile(
        interval: "2s", priorities: [255, 150, 100], keys: ["notify: {run: [\(listener.program)], retry: true}"]))
    try await eventually("Active") { await isActive(harness) }
    // The last advertisement of the previous holder must not make the hook run again.
    harness.hear(from: "10.0.0.2", priority: priority(50))
    try await eventually("received") { await harness.runningNode.node.routers[0].advertiser[.ipv4].received == 1 }
    #expect(await harness.runningNode.node.routers[0].hooks.nextRepetition == nil)
    harness.hear(from: "10.0.0.2", priority: priority(50))
    try await eventually("the hook ran again", within: .seconds(30)) {
      listener.heard.contains("active active another node was Active too")
    }
    try await harness.endAndWait()
  }

  @Test("A failover does not wait for hooks, and a failed hook is reported")
  func failure() async throws {
    let listener = try Listener("echo no such luck; until [ -e go ]; do sleep 0.01; done; exit 3")
    let harness = try Harness(Harness.clusterFile(keys: ["notify: [\(listener.program)]"]))
    let first = harness.runningNode.events.nextNumber
    try await eventually("Active") { await isActive(harness) }
    #expect(
      harness.runningNode.events.events(from: first, limit: 100)?.contains { $0.event.kind == .hook } == false,
      "the hook is still running")
    close(open("\(listener.directory)/go", O_CREAT | O_CLOEXEC, 0o644))
    try await eventually("the failure is reported") {
      harness.runningNode.events.events(from: first, limit: 100)?.contains {
        $0.event.kind == .hook
          && $0.event.message
            == "ingress: notify \(listener.program): exit status 3 as user \(Account.ownName): “no such luck”"
      } ?? false
    }
    try await harness.endAndWait()
  }

  @Test("If the addresses leave and return during a run that fails, a successful run leaves no warning")
  func returnDuringRun() async throws {
    let listener = try Listener("[ -e go ] && exit; echo first >heard; until [ -e go ]; do sleep 0.01; done; exit 3")
    let keys = ["notify: {run: [\(listener.program)], when: [active]}", "timeout: 5m"]
    let harness = try Harness(Harness.clusterFile(keys: keys))
    try await eventually("the script runs") { !listener.heard.isEmpty }
    let before = try #require(await harness.runningNode.status().virtualRouters.first?.transitions)
    harness.hear(from: "10.0.0.2", priority: priority(250))
    try await eventually("the addresses have left and returned") {
      let status = await harness.runningNode.status()
      return status.virtualRouters[0].transitions >= before + 2 && status.hooks.first?.role == "active"
    }

    close(open("\(listener.directory)/go", O_CREAT | O_CLOEXEC, 0o644))
    try await eventually("the script has run again") { await harness.runningNode.status().hooks.first?.isDone == true }
    #expect(await harness.runningNode.status().hooks.first?.warning == nil)
    try await harness.endAndWait()
  }

  private struct DiskWithState: StateStorage {
    let state: SavedState

    func load() -> SavedState? { state }
    func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void) { completion(nil) }
  }

  @Test(
    "A quick restart repeats only the scripts with `retry`, but a slow restart or a boot repeats all",
    arguments: [("quick", ["retry"]), ("slow", ["once", "retry"]), ("boot", ["once", "retry"])])
  func restart(kind: String, scripts: [String]) async throws {
    let listener = try Listener("echo $1 >>heard")
    let keys = ["notify: [{run: [\(listener.program), once]}, {run: [\(listener.program), retry], retry: true}]"]
    // An exit in the future makes the restart quick on any machine.
    let timeUntilExit: Duration = kind == "slow" ? .milliseconds(-2500) : .seconds(3600)
    let roles = SavedHookRoles(time: Instant.now() + timeUntilExit, roles: ["ingress": .backup])
    let state = SavedState(boot: kind == "boot" ? "earlier" : BootIdentifier.current, hookRoles: roles)
    let harness = try Harness(Harness.clusterFile(interval: "40s", keys: keys), storage: DiskWithState(state: state))
    try await eventually("the hooks are done") { await harness.runningNode.status().hooks.first?.isDone == true }
    let heard = listener.heard.split(separator: "\n").map(String.init)
    #expect(heard.sorted() == scripts)
    #expect(await harness.runningNode.savedState.hookRoles == nil, "after a crash, all scripts must run again")
    try await harness.endAndWait()
  }

  @Test("If a helper dies, the next one restarts a script only if it was unfinished", arguments: [true, false])
  func nextHelper(isRunning: Bool) {
    let target = TargetRole(
      virtualRouter: "r", digest: "", node: "n1", role: .active, from: .backup, priority: 100, reason: "", peer: nil,
      lease: nil, controlSocket: "")
    guard case .follow(let next) = Job.follow(target).continued(after: .hooks(HookProgress(isRunning: isRunning)))
    else {
      Issue.record("the job has changed its kind")
      return
    }
    var schedule = HookSchedule()
    _ = schedule.handle(.target(next, hooks: [Hook(["script"])]), at: .now())
    #expect(schedule.isRunningHook == isRunning)
  }

  @Test("A script that runs for longer than the virtual router's `timeout` causes a warning")
  func slowScript() async throws {
    let listener = try Listener("sleep 1000")
    let keys = ["notify: {run: [\(listener.program)], when: [backup]}", "timeout: 100ms"]
    let harness = try Harness(Harness.clusterFile(interval: "40s", keys: keys))
    try await eventually("the status warns") {
      await harness.runningNode.status().hooks.first?.warning?.contains("timed out after 100ms") == true
    }
    try await harness.endAndWait()
  }

  @Test("A helper runs only what its own cluster file has for it, whatever vipd asks", arguments: HelperKind.allCases)
  func refusal(_ kind: HelperKind) async throws {
    func text(_ program: String) -> String {
      Harness.clusterFile(keys: ["track: [a]"], more: "trackers: {a: {script: [\(program)]}}")
    }
    let path = Harness.temporaryFile(text("/bin/true"))
    defer { unlink(path) }
    let link = HelperLink(kind, logger: .init(label: "link")) { Harness.startHelper($0, ClusterSource(file: path)) }
    let hasRun = Mutex<[String: Bool]>([:])
    for program in ["/bin/true", "/bin/false"] {
      let digest = try ClusterFile.parse(text: text(program), fileName: path).get().trackers[0].digest
      link.start(program, .tracker(digest: digest, wasUp: nil, mesh: nil)) { result in
        hasRun.withLock { $0[program] = if case .tracker = result { true } else { false } }
      }
    }
    try await eventually("both are answered") { hasRun.withLock { $0.count == 2 } }
    #expect(hasRun.withLock { $0 } == ["/bin/true": kind == .checks, "/bin/false": false])
    await link.finish()
  }

  @Test("The history keeps the last 1,000 transitions, also on disk")
  func history() throws {
    var template = Array("/tmp/vipd-history-XXXXXX".utf8CString)
    let directory = String(cString: try #require(mkdtemp(&template)))
    defer {
      unlink("\(directory)/history.jsonl")
      rmdir(directory)
    }
    func open() throws -> History {
      History(try PersistentFile("history.jsonl", beside: "\(directory)/vipd.sock", owner: nil))
    }
    let history = try open()
    history.add(HistoryEntry(Move(virtualRouter: "ingress", from: nil, to: "n1", cause: "why"), at: .wallClock))
    for number in 1...4500 { history.add(HistoryEntry(ControlEvent(kind: .transition, message: "\(number)"))) }
    #expect(history.log.transitions.count == 1000)
    #expect(history.log.transitions.first?.message == "3501" && history.log.transitions.last?.message == "4500")
    WorkerThread.writer.flush()
    let size = try #require(SmallFile.text("\(directory)/history.jsonl")).utf8.count
    #expect(size < 2000 * 100, "the file does not grow without a limit")
    #expect(try open().log.transitions == history.log.transitions, "another daemon loads the same history")
    #expect(try open().log.moves.map(\.cause) == ["why"], "transitions do not displace moves")
  }

  @Test("A long plan is cut, and ends with an ellipsis", arguments: [2000, 2001])
  func longPlan(length: Int) throws {
    let history = History()
    let reporter = Reporter(logger: Logger(label: "test"), events: EventBroadcaster(), history: history)
    reporter.recordFile([String(repeating: "a", count: length)], on: "n1")
    let cause = try #require(history.log.entries.first).cause
    #expect(cause.count == 2000 && cause.hasSuffix("…") == (length > 2000))
  }

  @Test("A history whose groups are all full still appends its entries")
  func fullHistory() throws {
    var template = Array("/tmp/vipd-history-XXXXXX".utf8CString)
    let directory = String(cString: try #require(mkdtemp(&template)))
    defer {
      unlink("\(directory)/history.jsonl")
      rmdir(directory)
    }
    let history = History(try PersistentFile("history.jsonl", beside: "\(directory)/vipd.sock", owner: nil))
    var count = 0
    func add(_ number: Int, _ kind: (String) -> HistoryEntry.Kind) {
      for _ in 1...number {
        count += 1
        let time = Duration.seconds(count).timestamp()
        history.add(HistoryEntry(time: time, virtualRouter: "ingress", kind: kind(time), cause: "why"))
      }
    }
    add(1000) { _ in .move(from: "n1", to: "n2") }
    add(250) { _ in .health(isHealthy: false, holder: "n1") }
    add(250) { _ in .standby(isReady: false, holder: "n1", virtualRouters: ["ingress"]) }
    add(250) { _ in .file(node: "n1") }
    add(250) { .transition(ControlEvent(time: $0, kind: .transition, message: "", node: "n2")) }
    add(1100) { .transition(ControlEvent(time: $0, kind: .transition, message: "")) }
    WorkerThread.writer.flush()
    #expect(history.log.entries.count == HistoryLog.capacity)
    #expect(SmallFile.text("\(directory)/history.jsonl")?.split(separator: "\n").count == count)
  }

  @Test("A state that was written, but not yet shortened, is loaded")
  func interruptedSave() throws {
    var template = Array("/tmp/vipd-state-XXXXXX".utf8CString)
    let directory = String(cString: try #require(mkdtemp(&template)))
    let file = try PersistentFile("state.json", beside: "\(directory)/vipd.sock", owner: nil)
    defer {
      unlink(file.path)
      rmdir(directory)
    }
    let state = StateFile(file) { Issue.record("\($0)") }
    state.save(SavedState(meshServices: [])) { #expect($0 == nil) }
    WorkerThread.writer.flush()
    #expect(file.append(Array(#"old":"text"}"#.utf8)) == nil)
    #expect(StateFile(file) { Issue.record("\($0)") }.load()?.meshServices == [])
  }

  @Test("A transition of both families is one entry in the history")
  func families() async throws {
    var own = Harness.eth0
    own.addresses.append(Harness.held("fd00::1/64"))
    let harness = try Harness(
      Harness.clusterFile(addresses: "[10.0.0.9/24, \"fd00::9/64\"]"), interfaces: [own])
    try await eventually("Active") { await isActive(harness) }
    await harness.end()
    try await eventually("it has left") { harness.runningNode.history.log.transitions.count == 3 }
    #expect(harness.runningNode.history.log.transitions.map(\.to) == [.backup, .active, .initialize])
    #expect(harness.runningNode.history.log.transitions.allSatisfy { $0.kind == .transition && !$0.message.isEmpty })
  }
}
