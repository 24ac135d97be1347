import CLinux
import Glibc
import TestTraits
import Testing
import Watches

@testable import HealthChecks

@Suite(.usesRealTime) struct ProcessTrackerTests {
  @Test("The end of a process is reported immediately")
  func death() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    // The interval is an hour, so only the pidfd can report the end in time.
    let first = try await sleeper(name, in: directory)
    await withTracker(processTracker(name, interval: .seconds(3600))) { log in
      await log.wait(for: "up") { $0.isUp == true && $0.successes == 1 && $0.detail == "pid \(first.pid)" }
      first.end()
      await log.wait(for: "down") {
        // The parent may or may not have reaped the process by then.
        $0.isUp == false && $0.failures == 1
          && [
            "no running process named \(name) (pid \(first.pid) has exited)",
            "no running process named \(name) (exited, not yet reaped by its parent: pid \(first.pid))",
          ].contains($0.detail)
      }
    }
  }

  @Test("A process that starts later is found")
  func birth() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    try await withTracker(processTracker(name)) { log in
      await log.wait(for: "down") { $0.isUp == false && $0.detail == "no running process named \(name)" }
      let second = try await sleeper(name, in: directory)
      defer { second.end() }
      await log.wait(for: "up") { $0.isUp == true && $0.detail == "pid \(second.pid)" }
    }
  }

  @Test func zombiesDoNotCount() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let process = try await sleeper(name, in: directory)
    defer { process.wait() }
    await withTracker(processTracker(name)) { log in
      await log.wait(for: "up") { $0.isUp == true }
      process.signal(SIGKILL)  // not reaped yet
      await log.wait(for: "down") {
        $0.isUp == false && $0.detail.contains("exited, not yet reaped by its parent: pid \(process.pid)")
      }
    }
  }

  @Test func stoppedIsDown() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let process = try await sleeper(name, in: directory)
    defer { process.end() }
    await withTracker(processTracker(name)) { log in
      await log.wait(for: "up") { $0.isUp == true }
      process.signal(SIGSTOP)
      await log.wait(for: "down") {
        $0.isUp == false && $0.detail == "no running process named \(name) (stopped: pid \(process.pid))"
      }
      process.signal(SIGCONT)
      await log.wait(for: "up again") { $0.isUp == true && $0.successes == 1 }
    }
  }

  @Test("A process is found after it executes the program with that name")
  func execIntoTheName() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let program = directory.perl(named: name)
    let process = try TestProcess(
      "/bin/sh", ["-c", "while [ ! -e \(directory.path)/go ]; do /bin/sleep 0.02; done; exec \(program) -e sleep"])
    defer { process.end() }
    try await withTracker(processTracker(name)) { log in
      await log.wait(for: "several checks") { $0.isUp == false && $0.checks >= 3 }
      _ = try directory.file("go")
      await log.wait(for: "up") { $0.isUp == true && $0.detail == "pid \(process.pid)" }
    }
  }

  @Test("A process that changes its name counts only under the new one")
  func renamed() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let other = uniqueName()
    let process = try TestProcess(
      "/bin/sh",
      [
        "-c",
        """
        printf %s \(name) >/proc/$$/comm
        while [ ! -e \(directory.path)/go ]; do /bin/sleep 0.02; done
        printf %s \(other) >/proc/$$/comm
        while :; do /bin/sleep 0.02; done
        """,
      ])
    defer { process.end() }
    try await withTracker(processTracker(name)) { log in
      await log.wait(for: "up") { $0.isUp == true }
      _ = try directory.file("go")
      await log.wait(for: "down") { $0.isUp == false }
    }
    await withTracker(processTracker(other)) { log in await log.wait(for: "up") { $0.isUp == true } }
  }

  @Test("The tracker is up while at least `count` processes run")
  func count() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    var processes = try await sleepers(3, name, in: directory)
    defer { processes.forEach { $0.end() } }
    try await withTracker(processTracker(name, count: 2)) { log in
      await log.wait(for: "up") { $0.isUp == true && $0.detail.hasPrefix("pids ") }
      // One process more than required: the third replaces the first.
      processes.removeFirst().end()
      let pids = processes.map { String($0.pid) }.sorted()
      await log.wait(for: "the other two") {
        $0.isUp == true && $0.detail.hasPrefix("pids ") && pids.allSatisfy($0.detail.contains)
      }
      #expect(!log.wasEverDown)
      let ended = processes.removeFirst()
      ended.end()
      await log.wait(for: "down") {
        $0.isUp == false
          && $0.detail
            == "1 of 2 processes named \(name) are running: pid \(processes[0].pid) (pid \(ended.pid) has exited)"
      }
      processes.append(try await sleeper(name, in: directory))
      await log.wait(for: "up again") { $0.isUp == true }
    }
  }

  /// In a binary upgrade, the new process starts before the old one ends. The tracker stays up.
  @Test("The tracker stays up if a new process starts before the old one ends")
  func handover() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let old = try await sleeper(name, in: directory)
    try await withTracker(processTracker(name, interval: .seconds(3600))) { log in
      await log.wait(for: "up") { $0.detail == "pid \(old.pid)" }
      let new = try await sleeper(name, in: directory)
      old.end()
      await log.wait(for: "the new one") { $0.detail == "pid \(new.pid)" }
      #expect(!log.wasEverDown)
      new.end()
    }
  }

  @Test("A process tracker waits for `fall` failures and `rise` successes")
  func fallAndRise() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let process = try await sleeper(name, in: directory)
    try await withTracker(processTracker(name, interval: .milliseconds(20), rise: 3, fall: 4)) { log in
      await log.wait(for: "up") { $0.isUp == true }
      process.end()
      await log.wait(for: "down") { $0.isUp == false }
      let fallen = log.changes.first { $0.isUp == false }
      #expect(fallen?.failures == 4)
      let second = try await sleeper(name, in: directory)
      defer { second.end() }
      await log.wait(for: "up") { $0.isUp == true }
      let risen = log.changes.last
      #expect(risen?.successes == 3)
    }
  }

  /// With the /proc of another PID namespace, there are no pidfds. The tracker still searches once in each interval.
  @Test("With the /proc of another PID namespace, the end of a process is still noticed", .needsNamespaces)
  func foreignProc() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let program = directory.perl(named: name)
    mkdir("\(directory.path)/proc", 0o755)
    let namespace = try TestProcess(
      "/usr/bin/unshare",
      [
        "--pid", "--mount", "--fork", "--kill-child", "/bin/sh", "-c",
        "mount -t proc proc \(directory.path)/proc; \(program) -e sleep & echo ok >\(directory.path)/ready; wait",
      ])
    defer { namespace.end() }
    await eventually("the namespace is ready") { directory.text("ready") == "ok\n" }
    let table = ProcessTable(path: "/proc/\(namespace.pid)/root\(directory.path)/proc")
    #expect(!table.isInOwnPIDNamespace)

    let log = ReportLog()
    let task = Task {
      let probe = ProcessProbe(.init(name: name), table: table)
      let tracker = processTracker(name, interval: .milliseconds(50))
      await TrackerHost(descriptors: CheckLoop.shared).run(probe, tracker) { log.append($0) }
    }
    await log.wait(for: "up") {
      $0.isUp == true && $0.detail.contains("its exit is detected late: /proc belongs to another PID namespace")
    }
    let instances = try ProcessTable().processes(.name(name))
    let outside = try #require(instances.first)
    kill(outside.pid, SIGKILL)
    await log.wait(for: "down") { $0.isUp == false }
    task.cancel()
    await task.value
  }

  /// If short-lived processes of that name keep starting, the tracker must not search in a busy loop.
  @Test func searchesArePaced() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let program = directory.perl(named: name)
    let spawner = try TestProcess(
      "/bin/sh", ["-c", "while :; do \(program) -e 'select undef, undef, undef, 0.01'; done"])
    defer { spawner.end() }
    await withTracker(processTracker(name, interval: .milliseconds(20))) { log in
      await log.wait(for: "many checks") { $0.checks >= 60 }
      let times = log.times
      #expect(times[0].duration(to: times[times.count - 1]) > .milliseconds(100))
    }
  }

  @Test func staysUpWhileOneOfManyInstancesRuns() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let processes = try await sleepers(40, name, in: directory)
    defer { processes.forEach { $0.end() } }
    await withTracker(processTracker(name, interval: .milliseconds(20))) { log in
      await log.wait(for: "up") { $0.isUp == true }
      processes.dropLast().forEach { $0.end() }
      await log.wait(for: "the last one") { $0.detail == "pid \(processes[processes.count - 1].pid)" }
      #expect(!log.wasEverDown)
    }
  }
}
