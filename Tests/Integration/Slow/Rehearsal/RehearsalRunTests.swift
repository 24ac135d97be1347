import Configuration
import Glibc
import Synchronization
import TestTraits
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Testbed
@testable import rehearse

/// A whole rehearsal with keepalived instead of vipd: the faults, the measurements, and the report.
@Suite("Rehearsal", .secondTier, .runsClusters)
struct RehearsalRunTests {
  /// keepalived with the same priorities, addresses, and checks. It runs each check every second.
  private static let keepalived: DaemonUnderTest = {
    var instance = KeepalivedInstance(
      priorities: ["swarm1": 200, "swarm2": 150, "swarm3": 100], addresses: ["10.0.10.39/24"])
    instance.interval = "0.3"
    instance.scripts = [
      .init(name: "docker", command: "/usr/bin/pgrep -x dockerd", interval: "1", weight: -120),
      .init(name: "proxy", command: "/usr/lib/vipd-test/check-proxy --port 443", interval: "1", weight: -120),
    ]
    let file = KeepalivedFile([instance])
    return .keepalived { node in file.text(for: node.name, among: ClusterConfiguration.swarm.testbedLayout.nodes) }
  }()

  @Test("Every fault moves the address to the next node, and every repair moves it back")
  func wholeRehearsal() async throws {
    let report = try await RehearsalRun(.swarm, daemon: Self.keepalived).perform()
    let rows = try #require(report.routers.first?.rows)
    #expect(rows.count == 10)
    #expect(rows.map(\.isRepair) == (0..<10).map { $0 % 2 == 1 })
    for row in rows {
      #expect(row.before == [row.isRepair ? "swarm2" : "swarm1"], "\(row.happening)")
      #expect(row.after == [row.isRepair ? "swarm1" : "swarm2"], "\(row.happening)")
    }
    for row in rows where row.fault == .node(.hostCrash) && !row.isRepair {
      // Uses the kernels' reports, because a client that stalled on a busy machine may have missed the outage. keepalived's
      // last advertisement may have been late, so the time has no other lower limit.
      #expect(try #require(row.movedAfter) > .zero)
    }
    #expect(report.notes.contains { $0.contains("/usr/lib/vipd-test/check-proxy is not on this machine") })
    let picture = report.picture()
    #expect(picture.contains("swarm3") && picture.hasSuffix("</svg>\n"))
    #expect(picture.contains(/power cut on swarm1: no answer for .* \(predicted: \d/))
    struct Document: Decodable { var cluster: String }
    #expect(try JSON.decode(Document.self, from: report.json().utf8).cluster == "swarm-prod")
    #expect(!Files.exists("/usr/lib/vipd-test"))
    if let path = getenv("REHEARSAL_PICTURE") { try Files.write(picture, to: String(cString: path)) }
  }

  @Test("If a daemon does not start, the rehearsal fails with its exit status and its output")
  func brokenDaemon() async throws {
    let broken = DaemonUnderTest("broken") { try $0.spawn("sh", ["-c", "echo cannot read the stars; exit 7"]) }
    let error = await #expect(throws: TestbedError.self) {
      _ = try await RehearsalRun(.swarm, daemon: broken).perform()
    }
    #expect(error?.description.contains("exit status 7") ?? false)
    #expect(error?.description.contains("cannot read the stars") ?? false)
  }

  @Test("A canceled rehearsal leaves nothing behind")
  func cancelled() async throws {
    let directories = Mutex<Set<String>>([])
    let waiting = DaemonUnderTest("waiting") { node in
      directories.withLock { _ = $0.insert(node.runDirectory) }
      return try node.spawn("sleep", ["1000"])
    }
    let (started, reporter) = AsyncStream.makeStream(of: Void.self)
    let task = Task {
      try await RehearsalRun(.swarm, daemon: waiting) { news in
        if case .live = news { reporter.yield() }
      }.perform()
    }
    for await _ in started { break }
    task.cancel()
    await #expect(throws: CancellationError.self) { try await task.value }
    #expect(directories.withLock { $0.count } == 3)
    for directory in directories.withLock({ $0 }) { #expect(!Files.exists(directory)) }
  }
}
