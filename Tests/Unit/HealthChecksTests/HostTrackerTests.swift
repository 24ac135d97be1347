import Configuration
import Glibc
import NetworkTypes
import Synchronization
import TestTraits
import Testing
import Watches

@testable import HealthChecks

/// The tracker kinds `unit`, `file`, and `interface`, and processes that are found by their command lines.
@Suite("File, interface, unit, and command line trackers", .usesRealTime)
struct HostTrackerTests {
  @Test("file: must exist, and changes are reported immediately")
  func file() async throws {
    let directory = try TemporaryDirectory()
    let path = "\(directory.path)/in-service"
    try await withTracker(tracker(.file(.init(path: path)), interval: .seconds(3600))) { log in
      await log.wait(for: "it is down") { $0.isUp == false }
      #expect(log.last?.detail == "\(path): no such file or directory")
      _ = try directory.file("in-service")
      await log.wait(for: "it is up, long before the interval is over") { $0.isUp == true }
      unlink(path)
      await log.wait(for: "it is down again") { $0.isUp == false }
    }
  }

  struct Number: Sendable, CustomTestStringConvertible {
    let text: String
    let dynamicWeight: Int?
    let detail: String
    var testDescription: String { text }
  }

  @Test(
    "file with a number: the number is the weight",
    arguments: [
      Number(text: "-30\n", dynamicWeight: -30, detail: "contains -30"),
      Number(text: " 0 # none", dynamicWeight: 0, detail: "contains 0"),
      Number(text: "+7", dynamicWeight: 7, detail: "contains 7"),
      Number(text: "255", dynamicWeight: nil, detail: "must contain a number from -254 to 254, not “255”"),
      Number(text: "", dynamicWeight: nil, detail: "is empty"),
      Number(text: "much\u{1b}[2J", dynamicWeight: nil, detail: "must contain a number from -254 to 254, not “much”"),
    ])
  func number(_ example: Number) async throws {
    let directory = try TemporaryDirectory()
    let path = try directory.file("load", example.text)
    let report = try await firstReport(.file(.init(path: path, holdsWeight: true)))
    #expect(report.dynamicWeight == example.dynamicWeight)
    #expect(report.isUp == (example.dynamicWeight != nil))
    #expect(report.detail == "\(path) \(example.detail)")
  }

  @Test("file with a number: a change is reported immediately")
  func newNumber() async throws {
    let directory = try TemporaryDirectory()
    let path = try directory.file("load", "1")
    try await withTracker(tracker(.file(.init(path: path, holdsWeight: true)), interval: .seconds(3600))) { log in
      await log.wait(for: "1") { $0.dynamicWeight == 1 }
      _ = try directory.file("load", "2")
      await log.wait(for: "2") { $0.dynamicWeight == 2 }
      #expect(log.last?.successes == 1, "it does not count as another interval")
    }
  }

  @Test("file with a number: an empty file keeps the last result, good or bad", arguments: ["", "\n"])
  func emptyFile(_ empty: String) async throws {
    let directory = try TemporaryDirectory()
    let path = try directory.file("load")
    var probe = FileProbe(.init(path: path, holdsWeight: true), timeout: .seconds(60))
    for (text, weight) in [(empty, nil), ("-30", -30), (empty, -30), (empty, -30), ("x", nil), (empty, nil), ("0", 0)] {
      _ = try directory.file("load", text)
      let result = await probe.check()
      #expect(result.dynamicWeight == weight)
      #expect(result.verdict == (weight == nil ? .failure : .success))
      #expect(result.detail.contains("is empty") == (text == empty))
    }
  }

  @Test("file: changes of other files in the directory are not checks")
  func otherFiles() async throws {
    let directory = try TemporaryDirectory()
    let path = try directory.file("in-service")
    try await withTracker(tracker(.file(.init(path: path)), interval: .seconds(3600), fall: 3)) { log in
      await log.wait(for: "it is up") { $0.isUp == true }
      unlink(path)
      await log.wait(for: "the first failure") { $0.failures == 1 }
      for number in 1...10 {
        _ = try directory.file("other\(number)")
        try await Task.sleep(for: .milliseconds(10))
      }
      _ = try directory.file("in-service")
      await log.wait(for: "the file is back") { $0.successes == 1 }
      #expect(Set(log.reports.map(\.checks)) == [1, 2, 3])
      #expect(!log.wasEverDown)
    }
  }

  @Test(
    "file: changes are reported immediately, also if another file replaces it, and through a symbolic link",
    arguments: [
      "echo 2 >new; mv new load", "echo 2 >new; ln new other; mv -f new load", "echo 2 >target/load",
      "mkdir next; echo 2 >next/load; ln -sn next/load new; mv -T new load", "echo 2 >next; mv next target/load",
    ])
  func replaced(change: String) async throws {
    let directory = try TemporaryDirectory()
    mkdir("\(directory.path)/target", 0o755)
    let target = try directory.file("target/load", "1")
    let path = change.contains("target") ? directory.link("load", to: target) : try directory.file("load", "1")
    try await withTracker(tracker(.file(.init(path: path, holdsWeight: true)), interval: .seconds(3600))) { log in
      await log.wait(for: "1") { $0.dynamicWeight == 1 }
      try TestProcess("/bin/sh", ["-c", "cd \(directory.path); \(change)"]).wait()
      await log.wait(for: "2") { $0.dynamicWeight == 2 }
    }
  }

  @Test("file: a directory whose files change all the time wakes the tracker rarely")
  func busyDirectory() async throws {
    final class CountingWaiter: DescriptorWaiting {
      let calls = Atomic(0)
      func wait(for descriptors: [CInt], until deadline: Instant?) async throws -> Bool {
        calls.add(1, ordering: .relaxed)
        return try await CheckLoop.shared.wait(for: descriptors, until: deadline)
      }
    }
    let directory = try TemporaryDirectory()
    let waiter = CountingWaiter()
    let kind = ClusterConfiguration.TrackerKind.file(.init(path: try directory.file("in-service")))
    try await withTracker(tracker(kind, interval: .seconds(3600)), descriptors: waiter) { log in
      await log.wait(for: "it is up") { $0.isUp == true }
      let start = ContinuousClock.now
      let writer = try TestProcess("/bin/sh", ["-c", "cd \(directory.path); while :; do : >other; done"])
      defer { writer.end() }
      try await Task.sleep(for: .milliseconds(500))
      #expect(waiter.calls.load(ordering: .relaxed) <= Int(start.duration(to: .now) / .milliseconds(20)) + 2)
      #expect(log.reports.count == 1)
    }
  }

  @Test("interface: must exist and have carrier")
  func interface() async throws {
    let loopback = try await firstReport(.interface("lo"))
    #expect(loopback.detail == (loopback.isUp == true ? "lo is up and has carrier" : "lo is down"))
    #expect(try await firstReport(.interface("vipd-none")).detail == "there is no interface vipd-none")
    #expect(
      try await firstReport(.interface("a-name-that-is-too-long")).detail
        == "there is no interface a-name-that-is-too-long")
  }

  @Test("unit: must have a process in its control group, in any slice; the end is reported immediately")
  func unit() async throws {
    let directory = try TemporaryDirectory()
    let group = "\(directory.path)/system.slice/system-proxy.slice/proxy@1.service"
    var probe = UnitProbe(
      name: "proxy@1.service", groups: ControlGroups(root: directory.path))
    #expect(
      await probe.check().detail
        == "proxy@1.service is not running: it has no control group in \(directory.path)")
    try TestProcess("/bin/mkdir", ["-p", group]).wait()
    // A group of the same name inside a container does not count.
    try TestProcess("/bin/mkdir", ["-p", "\(directory.path)/docker/other.service"]).wait()
    _ = try directory.file("system.slice/system-proxy.slice/proxy@1.service/cgroup.events", "populated 1\nfrozen 0\n")
    _ = try directory.file("system.slice/system-proxy.slice/proxy@1.service/cgroup.procs", "812\n813\n")
    #expect(await probe.check() == CheckResult(.success, "proxy@1.service runs, pid 812"))

    // The probe may not watch the file yet, so the task writes it until the probe notices.
    let writer = Task {
      while !Task.isCancelled {
        _ = try? directory.file(
          "system.slice/system-proxy.slice/proxy@1.service/cgroup.events", "populated 0\nfrozen 0\n")
        try? await Task.sleep(for: .milliseconds(10))
      }
    }
    await probe.rest(until: Instant.now() + Duration.seconds(3600), CheckLoop.shared)
    writer.cancel()
    #expect(
      await probe.check() == CheckResult(.failure, "proxy@1.service is not running: its processes have exited"))

    var other = UnitProbe(
      name: "other.service", groups: ControlGroups(root: directory.path))
    #expect(await other.check().verdict == .failure)
  }

  @Test(
    "unit: an alias leads to its unit, but no other link does",
    arguments: [
      ("alias", "db"), ("chain", "db"), ("short@1", "proxy@1"), ("one@1", "proxy@1"), ("db", nil), ("masked", nil),
      ("linked", nil), ("replaced", nil), ("loop", nil), ("missing", nil),
    ] as [(String, String?)])
  func unitAlias(name: String, mainName: String?) throws {
    let directory = try TemporaryDirectory()
    let script = """
      cd \(directory.path); mkdir etc lib opt
      touch lib/db.service lib/proxy@.service opt/db.service etc/replaced.service
      ln -s $PWD/lib/db.service etc/alias.service; ln -s ../etc/alias.service lib/chain.service
      ln -s proxy@.service lib/short@.service; ln -s proxy@.service lib/one@1.service
      ln -s /dev/null etc/masked.service; ln -s ../opt/db.service etc/linked.service
      ln -s db.service lib/replaced.service; ln -s loop.service etc/loop.service
      """
    try TestProcess("/bin/sh", ["-ec", script]).wait()
    let files = UnitFiles(directories: ["\(directory.path)/etc", "\(directory.path)/lib"])
    #expect(files.mainName(ofAlias: "\(name).service") == mainName.map { "\($0).service" })
  }

  @Test("process: found by a part of its command line")
  func commandLine() async throws {
    let mark = uniqueName()
    let kind = ClusterConfiguration.TrackerKind.process(.init(.commandLine("1000; : \(mark)")))
    #expect(try await firstReport(kind).detail == "no running process with “1000; : \(mark)” in its command line")
    let process = try TestProcess("/bin/sh", ["-c", "sleep 1000; : \(mark)"])
    defer { process.end() }
    // A program that is just starting has no command line for a moment.
    await eventually("the process has its command line") {
      (try? ProcessTable().processes(.commandLine("1000; : \(mark)")).map(\.pid)) == [process.pid]
    }
    #expect(try await firstReport(kind).detail == "pid \(process.pid)")
  }
}
