import Glibc
import HostTools
import NetworkTypes
import Synchronization
import TestTraits
import Testing
import TextOutput
import Watches

@testable import HealthChecks

/// If a script cannot be started, the check fails with the reason.
@Suite(.usesRealTime) struct StartFailureTests {
  private let user = userName(geteuid())

  private func detail(_ path: String) async throws -> String {
    let report = try await firstReport(program(path))
    #expect(report.isUp == false)
    return report.detail
  }

  @Test("The error says what is wrong with the script's file")
  func theFileItself() async throws {
    let directory = try TemporaryDirectory()
    let path = directory.path
    mkfifo("\(path)/pipe", 0o755)
    let plain = try directory.file("plain", "exit 0\n")
    let expectations = [
      ("\(path)/missing", "no such file or directory"),
      ("\(path)/no/such/check", "no such file or directory (there is no \(path)/no)"),
      ("\(plain)/check", "\(plain) is not a directory"),
      (path, "is a directory"),
      ("\(path)/pipe", "not a regular file"),
      (directory.link("dangling", to: "\(path)/nowhere"), "a broken symbolic link"),
      (directory.link("loop", to: "\(path)/loop"), "too many levels of symbolic links"),
      (try directory.file("unset", "#!/bin/sh\n", mode: 0o644), "permission denied (not executable by user \(user))"),
      (plain, "not a program: its first line is not of the form #!/bin/sh"),
      (try directory.file("empty"), "the file is empty"),
      (
        try directory.file("elf", "\u{7F}ELF but not really"),
        "built for another kind of system (or its loader is missing)"
      ),
      ("\(path)/" + String(repeating: "x", count: 300), nil),
    ]
    for (program, reason) in expectations {
      let detail = try await detail(program)
      #expect(detail.hasPrefix(program.prefix(150)))
      if let reason { #expect(detail == "\(program): \(reason)") }
    }
  }

  @Test(
    "After a missing comma, the error hides the arguments, and hints at the comma", .needsRoot,
    arguments: [
      "/usr/bin/env -ps3cret", "/usr/bin/env\t-ps3cret", "/usr/bin/curl -u admin:s3cret http://localhost/x",
      "/tmp/check -ps3cret", "/tmp/check -ps3cret /x", "/home/check -ps3cret",
    ], [nil, "root", "daemon"])
  func missingComma(program: String, user: String?) async throws {
    let failure = try #require(await TrackerHost().run(Invocation([program], user: user), timeout: .seconds(60)))
    #expect(failure.hasPrefix(program.prefix { !$0.isWhitespace } + "…: "))
    #expect(failure.contains("comma") && !failure.contains("s3cret"))
  }

  @Test("A path with a space runs, and gets no hint at a comma if it exists")
  func pathWithSpace() async throws {
    let directory = try TemporaryDirectory()
    #expect(try await firstReport(program(directory.file("my check", "#!/bin/sh\n"))).isUp == true)
    #expect(try await detail(directory.file("my draft")) == "\(directory.path)/my…: the file is empty")
  }

  @Test("The error says what is wrong with the script's interpreter")
  func theInterpreter() async throws {
    let directory = try TemporaryDirectory()
    let path = directory.path
    let unset = try directory.file("interpreter", "", mode: 0o644)
    let expectations = [
      ("#!/no/such/interpreter\n", "/no/such/interpreter: no such file or directory (there is no /no)"),
      ("#! \(path)/gone -x\n", "\(path)/gone: no such file or directory"),
      ("#!\(unset)\n", "\(unset): permission denied (not executable by user \(user))"),
      ("#!\(path)\n", "\(path): is a directory"),
    ]
    for (index, (text, reason)) in expectations.enumerated() {
      let script = try directory.file("script\(index)", text)
      #expect(try await detail(script) == "\(script): bad interpreter \(reason)")
    }
    let windows = try directory.file("windows", "#!/bin/sh\r\nexit 0\r\n")
    #expect(
      try await detail(windows)
        == "\(windows): bad interpreter: its first line ends in a carriage return (saved with Windows line endings)")
    let none = try directory.file("none", "#!\nexit 0\n")
    #expect(try await detail(none) == "\(none): bad interpreter: no program after #!")
  }

  @Test("The error says that the script's file system is mounted noexec", .needsNamespaces)
  func noexec() async throws {
    let directory = try TemporaryDirectory()
    let mount = try TestProcess("/bin/mount", ["-t", "tmpfs", "-o", "noexec", "tmpfs", directory.path])
    mount.wait()
    defer { try? TestProcess("/bin/umount", [directory.path]).wait() }
    let script = try directory.file("check", "#!/bin/sh\n")
    #expect(try await detail(script) == "\(script): permission denied (on a file system that is mounted noexec)")
  }

  /// On some hosts, a server has the names of users, and takes seconds.
  @Test func slowExplanationsHoldNothingUp() async {
    // More than the shared pool has threads.
    let count = 2 * sysconf(CInt(_SC_NPROCESSORS_ONLN))
    let waiting = Counter()
    await withTaskGroup { group in
      for _ in 0..<count {
        group.addTask {
          let run = ScriptRun { run in
            await ScriptExecution(
              script: Invocation(["/nowhere/check"]), descriptors: CheckLoop.shared, run: run,
              explain: { _, _ in
                waiting.value.add(1, ordering: .relaxed)
                let end = ContinuousClock.now + .seconds(30)
                while waiting.value.load(ordering: .relaxed) < count, ContinuousClock.now < end { usleep(1000) }
                return ContinuousClock.now < end ? "together" : "one after the other"
              }
            ).result()
          }
          return await run.result(within: .seconds(60))
        }
      }
      for await result in group { #expect(result?.verdict == .failure && result?.detail == "together") }
    }
  }

  @Test("A user is shown by name, or else by number")
  func userNames() {
    #expect(userName(0) == "root")
    #expect(userName(4_000_000_000) == "user 4000000000")
  }

  @Test("System errors are in lower case")
  func systemErrors() {
    #expect(systemError(ENOENT) == "no such file or directory")
    #expect(systemError(EIO) == "input/output error")
  }
}
