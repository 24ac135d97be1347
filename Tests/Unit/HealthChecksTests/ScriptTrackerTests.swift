import Glibc
import HostTools
import NetworkTypes
import Synchronization
import TestTraits
import Testing
import Watches

@testable import HealthChecks

@Suite(.usesRealTime) struct ScriptTrackerTests {
  // MARK: Results

  struct Ending: Sendable, CustomTestStringConvertible {
    let line: String
    let isUp: Bool
    let detail: String
    var testDescription: String { line }
  }

  @Test(
    "The report says how the script ended",
    arguments: [
      Ending(line: "true", isUp: true, detail: "exit status 0"),
      Ending(line: "echo fine; echo; exit 0", isUp: true, detail: "exit status 0: “fine”"),
      Ending(line: "exit 7", isUp: false, detail: "exit status 7 as user \(Account.ownName)"),
      Ending(
        line: "echo one; echo connection refused >&2; exit 1", isUp: false,
        detail: "exit status 1 as user \(Account.ownName): “connection refused”"),
      Ending(
        line: "echo one >&2; echo two; exit 255", isUp: false,
        detail: "exit status 255 as user \(Account.ownName): “two”"),
      Ending(
        line: "printf '\\033[31mred\\033[0m\\007 \\r\\n\\n'; exit 3", isUp: false,
        detail: "exit status 3 as user \(Account.ownName): “red”"),
      Ending(line: "kill -SEGV $$", isUp: false, detail: "killed by signal 11 (SIGSEGV) as user \(Account.ownName)"),
      Ending(
        line: "echo dying; kill -KILL $$", isUp: false,
        detail: "killed by signal 9 (SIGKILL) as user \(Account.ownName): “dying”"),
      Ending(line: "kill -TERM $$", isUp: false, detail: "killed by signal 15 (SIGTERM) as user \(Account.ownName)"),
      Ending(line: "exec >&- 2>&-; exit 4", isUp: false, detail: "exit status 4 as user \(Account.ownName)"),
    ])
  func endings(ending: Ending) async throws {
    let report = try await firstReport(shell(ending.line))
    #expect(report.isUp == ending.isUp)
    #expect(report.detail == ending.detail)
    #expect(report.successes + report.failures == 1 && report.checks == 1 && report.timeouts == 0)
    #expect(report.kind == "script")
    #expect(try #require(report.lastCheckDuration) > .zero)
  }

  @Test("An unknown command fails with the shell's message")
  func unknownCommandInAShell() async throws {
    let report = try await firstReport(shell("vipd-no-such-command"))
    #expect(report.isUp == false)
    #expect(
      report.detail.hasPrefix("exit status 127 as user \(Account.ownName): ") && report.detail.contains("not found"))
  }

  @Test func argumentsReachTheProgramAsTheyAre() async throws {
    let directory = try TemporaryDirectory()
    let script = try directory.file("check", "#!/bin/sh\nprintf '<%s>' \"$@\"\n")
    let report = try await firstReport(program(script, ["a b", "$HOME", "*", "", "'"]))
    #expect(report.detail == "exit status 0: “<a b><$HOME><*><><'>”")
  }

  // MARK: A script's environment

  @Test func environmentIsClean() async throws {
    let directory = try TemporaryDirectory()
    let script = "/usr/bin/env | sort | tr '\\n' ' '"
    let report = try await firstReport(
      program(try directory.file("check", "#!/bin/sh\nunset PWD OLDPWD\n\(script)\n")), name: "proxy-check")
    let user = try #require(Account.own)
    let expected = "HOME=\(user.home) LOGNAME=\(user.name) PATH=\(TrackerHost.searchPath) USER=\(user.name)"
    #expect(report.output == "\(expected) VIPD_TRACKER=proxy-check")
  }

  @Test("A shell's line is neither on its command line, where pgrep would find it, nor in its environment")
  func hiddenShellLine() async throws {
    let line = "cat /proc/$$/cmdline | grep -q nginx || env | grep -q nginx"
    for check in [
      shell(line), program("/bin/bash", ["-ec", line]), program("/bin/bash", ["-o", "errexit", "-c", line]),
    ] {
      #expect(try await firstReport(check).detail == "exit status 1 as user \(Account.ownName)")
    }
    let withArguments = program("/bin/sh", ["-c", "# a comment\necho \"$0 $1\" 'a  $b'", "zero", "one"])
    #expect(try await firstReport(withArguments).detail.hasPrefix("exit status 0: “zero one a "))
  }

  @Test("A missing or broken script needs no privileges, but any other failure may")
  func causeOfFailure() async throws {
    let directory = try TemporaryDirectory()
    let missing = "\(directory.path)/missing"
    let broken = [
      program(missing), shell(missing), program("/usr/bin/env", ["missing"]), program("/bin/sh", [missing]),
      program("/etc/passwd"), program(try directory.file("check", "#!/missing\n")),
    ]
    for check in broken { #expect(try await firstReport(check).needsNoPrivileges == true, "\(check)") }
    #expect(try await firstReport(shell("exit 1")).needsNoPrivileges == false)
  }

  @Test(
    "Only a script that runs ping needs the permission for it",
    arguments: [
      ("/usr/bin/ping -c 1 gateway", true), ("/bin/sh -c ping -c1 gateway >/dev/null 2>&1", true),
      ("#!/bin/sh\nif ! ping6 -c1 ::1; then exit 1; fi", true), ("/usr/bin/env ping gateway", true),
      ("x=$(timeout 2 ping gateway)", true), ("redis-cli ping | grep PONG", false),
      ("curl http://127.0.0.1/ping -f", false), ("true # then ping it", false),
    ])
  func ping(text: String, isNeeded: Bool) { #expect(PingPermission.isNeeded(by: text) == isNeeded) }

  @Test("A script inherits no blocked or ignored signal")
  func inheritedSignals() async throws {
    // Children inherit ignored signals through exec, so the tracker must reset them.
    signal(SIGUSR2, SIG_IGN)
    defer { signal(SIGUSR2, SIG_DFL) }
    let signals = try await firstReport(shell("grep -E 'Sig(Blk|Ign)' /proc/self/status | tr -d '\\n\\t'"))
    let masks = try #require(signals.detail.firstMatch(of: /SigBlk:(?<blocked>[0-9a-f]+)SigIgn:(?<ignored>[0-9a-f]+)/))
    // glibc reserves signals 32 and 33 for its threads. Whether a child ignores them depends on glibc's version.
    let reserved: UInt64 = 0b11 << 31
    #expect(UInt64(masks.blocked, radix: 16) == 0)
    #expect(try #require(UInt64(masks.ignored, radix: 16)) & ~reserved == 0)
  }

  @Test("A script inherits no descriptor, and reads from /dev/null")
  func inheritedDescriptors() async throws {
    // Descriptor 3 is the directory that `ls` reads.
    let descriptors = try await firstReport(program("/bin/sh", ["-c", "echo $(ls /proc/self/fd)"]))
    #expect(descriptors.detail == "exit status 0: “0 1 2 3”")
    #expect(try await firstReport(shell("readlink /proc/self/fd/0")).detail == "exit status 0: “/dev/null”")
  }

  @Test("A script runs in the root directory")
  func workingDirectory() async throws {
    #expect(try await firstReport(shell("pwd")).detail == "exit status 0: “/”")
  }

  @Test("A script leads its own process group")
  func processGroup() async throws {
    let group = try await firstReport(
      shell("read -r stat </proc/$$/stat; set -- $stat; [ $5 = $$ ] && [ $5 != \(getpgrp()) ]"))
    #expect(group.isUp == true)
  }

  // MARK: Timeouts

  /// Runs the script once. A tracker would run it again immediately after a timeout.
  private func check(_ line: String, timeout: Duration) async -> CheckResult {
    var probe = ScriptProbe(
      .shell(line), of: tracker(shell(line), timeout: timeout), TrackerHost(descriptors: CheckLoop.shared))
    let result = await probe.check()
    await probe.stop()
    return result
  }

  @Test(
    "A script that hangs is killed at its timeout",
    arguments: [
      "exec sleep 1000",
      "sleep 1000",
      "trap '' TERM INT HUP; sleep 1000",
      "exec >&- 2>&-; sleep 1000",
      "kill -STOP $$",
      // Children in their own session that keep the pipe open, with and without output.
      "setsid sh -c 'echo $$ >DIRECTORY/pid; exec sleep 1000' & sleep 1000",
      "setsid sh -c 'echo $$ >DIRECTORY/pid; exec yes' & sleep 1000",
      "yes",
      "while :; do head -c 100000 /dev/zero; done",
      "while :; do sleep 0.01 & done",
    ])
  func timeout(line: String) async throws {
    let directory = try TemporaryDirectory()
    let start = ContinuousClock.now
    let result = await check(line.replacing("DIRECTORY", with: directory.path), timeout: .seconds(1))
    #expect(result.verdict == .timeout && result.detail.hasPrefix("timed out after 1s, process group killed"))
    #expect((Duration.milliseconds(999)..<Duration.seconds(30)).contains(.now - start))
    if line.contains("DIRECTORY") { await directory.endRecordedProcess() }
  }

  @Test("The report of a timeout quotes the script's last output")
  func lastWordsBeforeTheTimeout() async throws {
    let report = try await firstReport(shell("echo waiting for the lock; sleep 1000"), timeout: .seconds(5))
    #expect(report.detail == "timed out after 5s, process group killed: “waiting for the lock”")
  }

  @Test func timeoutKillsTheWholeGroup() async throws {
    let directory = try TemporaryDirectory()
    let result = await check(
      "sleep 1000 & echo $! >\(directory.path)/child; echo $$ >\(directory.path)/leader; wait",
      timeout: .seconds(5))
    #expect(result.verdict == .timeout)
    for name in ["child", "leader"] {
      let pid = try #require(pid_t(directory.text(name).dropLast()))
      await eventually("\(name) is gone") { !isAlive(pid) }
    }
  }

  /// The result does not wait for children that keep the pipe open. Children in the script's process group are killed with it.
  @Test("Children that a script leaves behind do not delay its result", arguments: ["exec sleep 1000", "exec yes"])
  func childrenLeftBehind(child: String) async throws {
    let directory = try TemporaryDirectory()
    let start = ContinuousClock.now
    let report = try await firstReport(
      shell(
        """
        sleep 1000 & echo $! >\(directory.path)/child
        setsid sh -c 'echo $$ >\(directory.path)/pid; \(child)' &
        while [ ! -s \(directory.path)/pid ]; do sleep 0.01; done
        """))
    #expect(report.isUp == true)
    #expect(start.duration(to: .now) < .seconds(30))
    let pid = try #require(pid_t(directory.text("child").dropLast()))
    await eventually("the child is gone") { !isAlive(pid) }
    await directory.endRecordedProcess()
  }

  @Test func endlessOutputStaysSmall() async throws {
    let before = residentKilobytes()
    let report = try await firstReport(shell("timeout 1 yes; exit 5"))
    #expect(report.detail == "exit status 5 as user \(Account.ownName): “y”")
    #expect(residentKilobytes() - before < 100_000)
  }

  /// A run that even SIGKILL does not end: the event loop never reports its end.
  @Test("A run that cannot be killed is reported until it ends")
  func runThatCannotBeKilled() async throws {
    final class StuckWaiter: DescriptorWaiting {
      let (released, release) = AsyncStream.makeStream(of: Never.self)
      func wait(for descriptors: [CInt], until deadline: Instant?) async throws -> Bool {
        await Task.detached { [released] in for await _ in released {} }.value
        return false
      }
    }
    let waiter = StuckWaiter()
    let check = tracker(
      shell("sleep 1000"), interval: .milliseconds(50), timeout: .milliseconds(50))
    await withTracker(check, descriptors: waiter) { log in
      await log.wait(for: "timeout") { $0.detail.hasPrefix("timed out after 50ms") || $0.timeouts > 1 }
      await log.wait(for: "a run that cannot be killed") {
        $0.timeouts > 2 && $0.detail.hasPrefix("the run started ")
          && $0.detail.hasSuffix("cannot be killed: it hangs in the kernel")
      }
      waiter.release.finish()
      // From now on, each run is reported as over immediately, and is then killed.
      await log.wait(for: "a new run") { $0.detail == "killed by signal 9 (SIGKILL) as user \(Account.ownName)" }
    }
  }

  /// If waiting for a run fails, the check fails and the process is killed.
  @Test("The check fails if vipd cannot wait for the script")
  func brokenEventLoop() async throws {
    struct Broken: DescriptorWaiting, Error {
      func wait(for descriptors: [CInt], until deadline: Instant?) async throws -> Bool { throw self }
    }
    let directory = try TemporaryDirectory()
    let line = "echo $$ >\(directory.path)/pid; sleep 1000"
    await withTracker(tracker(shell(line), interval: .seconds(3600)), descriptors: Broken()) { log in
      await log.wait(for: "failure") { $0.isUp == false && $0.timeouts == 0 }
      #expect(log.last?.detail == "/bin/sh: cannot wait for the process: Broken()")
    }
    if let pid = pid_t(directory.text("pid").dropLast()) {
      await eventually("it is gone") { !isAlive(pid) }
    }
  }

  // MARK: Schedule

  @Test("The next run starts an interval after the last start, but not before the last run has ended")
  func oneRunAtATimeFromStartToStart() async throws {
    let directory = try TemporaryDirectory()
    let log = "\(directory.path)/log"
    let script = try directory.file("check", "#!/bin/sh\necho start >>\(log); sleep 0.3; echo end >>\(log)\n")
    // The interval is shorter than a run: the next run starts when the last one ends.
    await withTracker(tracker(program(script))) { reports in
      await reports.wait(for: "4 checks") { $0.checks >= 4 }
    }
    let lines = directory.text("log").split(separator: "\n")
    for pair in stride(from: 0, to: lines.count - 1, by: 2) {
      #expect(lines[pair] == "start" && lines[pair + 1] == "end")
    }

    // The interval is longer: the next run starts one interval after the last start, not after the last end.
    await withTracker(tracker(program(script), interval: .milliseconds(500))) { reports in
      await reports.wait(for: "6 checks") { $0.checks >= 6 }
      let times = reports.times
      let gaps = zip(times, times.dropFirst()).map { $0.duration(to: $1) }
      #expect(gaps.contains { $0 < .milliseconds(750) })
      #expect(times[0].duration(to: times[5]) > .milliseconds(2000))
    }
  }

  @Test("A script tracker waits for `fall` failures and `rise` successes")
  func riseAndFall() async throws {
    let directory = try TemporaryDirectory()
    let script = try directory.file("check", "#!/bin/sh\n[ ! -e \(directory.path)/broken ]\n")
    try await withTracker(tracker(program(script), rise: 2, fall: 3)) { log in
      await log.wait(for: "up") { $0.isUp == true }
      _ = try directory.file("broken")
      await log.wait(for: "down") { $0.isUp == false }
      unlink("\(directory.path)/broken")
      await log.wait(for: "up again") { $0.isUp == true }
      let changes = log.changes
      #expect(changes.map(\.isUp) == [true, false, true], "\(changes)")
      #expect(changes.map(\.failures) == [0, 3, 0])
      #expect(changes.map(\.successes) == [1, 0, 2])
    }
  }

  @Test func cancellingKillsTheRun() async throws {
    let directory = try TemporaryDirectory()
    let line = "echo $$ >\(directory.path)/pid; trap '' TERM; sleep 1000"
    var pid: pid_t?
    await withTracker(tracker(shell(line))) { log in
      await eventually("the script runs") {
        pid = pid_t(directory.text("pid").dropLast())
        return pid != nil
      }
      #expect(log.reports.isEmpty)
    }
    // The tracker has returned, so its script must have ended.
    #expect(!isAlive(try #require(pid)))
  }

  @Test("A tracker that is canceled before it starts reports nothing")
  func cancelledBeforeTheStart() async throws {
    let log = ReportLog()
    let task = Task {
      withUnsafeCurrentTask { $0?.cancel() }
      await TrackerHost(descriptors: CheckLoop.shared).run(tracker(shell("true"))) { log.append($0) }
    }
    await task.value
    #expect(log.reports.isEmpty)
  }

  /// While a program is open for writing, it cannot be started. The check retries for a moment before it fails.
  @Test("A script fails only while it is open for writing")
  func programThatIsBeingReplaced() async throws {
    let directory = try TemporaryDirectory()
    let script = try directory.file("check", "#!/bin/sh\nexit 0\n")
    let writer = open(script, O_WRONLY | O_CLOEXEC)
    await withTracker(tracker(program(script))) { log in
      await log.wait(for: "failure") { $0.detail == "\(script): text file busy (it is open for writing)" }
      close(writer)
      await log.wait(for: "up") { $0.isUp == true }
    }
  }
}

extension TemporaryDirectory {
  /// Kills the process whose ID is in the file `pid`.
  fileprivate func endRecordedProcess() async {
    await eventually("the process ID is written") { pid_t(text("pid").dropLast()) != nil }
    if let pid = pid_t(text("pid").dropLast()) { kill(pid, SIGKILL) }
  }
}

private func residentKilobytes() -> Int {
  guard let stream = fopen("/proc/self/statm", "re") else { return 0 }
  defer { fclose(stream) }
  var bytes = [UInt8](repeating: 0, count: 256)
  let count = fread(&bytes, 1, bytes.count, stream)
  let fields = String(decoding: bytes.prefix(count), as: UTF8.self).split(separator: " ")
  return fields.count > 1 ? (Int(fields[1]) ?? 0) * 4 : 0
}
