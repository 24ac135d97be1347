import Glibc
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// What a vipd that stops sends last, as a packet capture shows it.
@Suite("The last packets of a stop", .secondTier, .runsClusters, .printsDaemonLogs)
struct ShutdownPacketTests {
  @Test(
    "vipd sends priority 0 before it removes the addresses, and leaves nothing behind",
    arguments: [SIGTERM, SIGINT])
  func farewell(signal: Int32) async throws {
    let hanging = "script: [/bin/sleep, \"4000\"], timeout: 5m, weight: -10"
    let file = ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"], trackers: ["hanging": hanging])
    try await Cluster.with(file) { cluster in
      // There is no failback while a check has never finished.
      try await cluster.holder(is: "n1")
      let wire = try await Capture(on: cluster["n2"], "ip proto 112 or ip6 proto 112")
      let kernel = try cluster["n1"].spawn("ip", ["-tshort", "monitor", "address"], environment: ["TZ": "UTC"])
      try await cluster.wait(until: "ip monitor is ready") {
        try cluster["n1"].run("pgrep", ["-x", "ip", "-r", "S"]).status.isSuccess
      }

      // The stop must not wait for the hanging script, which would time out after five minutes.
      try cluster.daemon("n1").send(signal)
      #expect(try await cluster.daemon("n1").wait().isSuccess)
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "the monitor has recorded both removals") {
        kernel.log.split(separator: "\n").count { $0.contains("Deleted") } >= 2
      }
      kernel.terminate()
      let priorityZero = "vrrp.prio == 0 && eth.src == 02:00:00:00:00:00"
      try await wire.wait(for: 2, of: priorityZero)
      try await wire.stop()

      let packets = try wire.fields(["frame.time_epoch"], of: priorityZero)
      // One for each family, and one to the successor at the end. On a busy machine, the last one may use the direct
      // path, which the capture leaves out.
      #expect((2...3).contains(packets.count))
      let removals = try removalTimes(kernel.log)
      let times = packets.compactMap { $0["frame.time_epoch"].flatMap(timeOfDay) }.sorted()
      try #require(times.count == packets.count)
      let firstRemoval = try #require(removals.min())
      #expect(times[1] < firstRemoval)

      #expect(!cluster["n1"].holds("10.0.10.39") && !cluster["n1"].holds("fd10::39"))
      #expect(throws: TestbedError.self) { try cluster["n1"].ask("/healthz") }
      #expect(try !cluster["n1"].run("pgrep", ["-f", "sleep 4000"]).status.isSuccess)
    }
  }

  /// The times in lines about removed addresses, in seconds since midnight: `[2026-03-01T12:00:00.250000] Deleted …`.
  private func removalTimes(_ log: String) throws -> [Double] {
    var times: [Double] = []
    for line in log.split(separator: "\n") where line.contains("Deleted") {
      let clock = line.split(separator: "T").dropFirst().first?.prefix { $0 != "]" } ?? ""
      let parts = clock.split(separator: ":").compactMap { Double($0) }
      try #require(parts.count == 3, "\(line)")
      times.append(parts[0] * 3600 + parts[1] * 60 + parts[2])
    }
    return times
  }

  /// Seconds since midnight. Older versions of tshark print seconds since 1970, newer ones print a date.
  private func timeOfDay(_ epoch: String) -> Double? {
    if let seconds = Double(epoch) { return seconds.truncatingRemainder(dividingBy: 86400) }
    let clock = epoch.split(separator: "T").dropFirst().first?.prefix { $0 != "Z" && $0 != "+" } ?? ""
    let parts = clock.split(separator: ":").compactMap { Double($0) }
    return parts.count == 3 ? parts[0] * 3600 + parts[1] * 60 + parts[2] : nil
  }
}
