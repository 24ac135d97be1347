import Glibc
import TestTraits
import Testing

@testable import HealthChecks
@testable import Watches

@Suite(.usesRealTime) struct ProcessTableTests {
  /// The fields of /proc/PID/stat up to the start time. The letter is the state.
  private func stat(_ name: String, _ letter: String, threads: Int = 1, start: Int = 4711) -> [UInt8] {
    Array("812 (\(name)) \(letter) 1 812 812 0 -1 4194560 0 0 0 0 0 0 0 0 20 0 \(threads) 0 \(start) 0 0\n".utf8)
  }

  @Test(
    "A process's state and start time are read from its stat file",
    arguments: [
      ("S", 1, ProcessStatus.State.running), ("R", 1, .running), ("D", 1, .running), ("t", 1, .running),
      ("I", 1, .running), ("T", 1, .stopped), ("T", 9, .stopped), ("Z", 1, .zombie), ("X", 1, .zombie),
      ("Z", 3, .running),
    ])
  func states(letter: String, threads: Int, expected: ProcessStatus.State) throws {
    let status = try #require(ProcessStatus(pid: 812, stat: stat("dockerd", letter, threads: threads)))
    #expect(status.state == expected)
    #expect(status.startTime == 4711)
  }

  @Test(arguments: ["dockerd", "a) S 1 (b", "((", "))", "", "two words"])
  func namesWithParentheses(name: String) throws {
    #expect(try #require(ProcessStatus(pid: 812, stat: stat(name, "S"))).kernelName == Array(name.utf8))
  }

  @Test(
    "A malformed stat file is rejected",
    arguments: ["", "812", "812 (x", "812 x) S", ")(", "812 (x) S", "812 (x) S 1 2 3", "812 (x)"])
  func rubbish(text: String) { #expect(ProcessStatus(pid: 812, stat: Array(text.utf8)) == nil) }

  @Test("A /proc that is missing or not mounted is an error")
  func missing() throws {
    #expect(throws: ProcessTableError(reason: "cannot read /nowhere/proc: no such file or directory")) {
      try ProcessTable(path: "/nowhere/proc").processes(.name("x"))
    }
    let directory = try TemporaryDirectory()
    #expect(throws: ProcessTableError(reason: "\(directory.path) shows no process: proc is not mounted there")) {
      try ProcessTable(path: directory.path).processes(.name("x"))
    }
  }

  /// With `hidepid`, even process 1 is hidden, which exists in every PID namespace.
  @Test("If /proc hides other processes, the error names hidepid")
  func hidden() throws {
    let directory = try TemporaryDirectory()
    mkdir("\(directory.path)/4242", 0o755)
    _ = try directory.file("4242/comm", "mine\n")
    let error = #expect(throws: ProcessTableError.self) {
      try ProcessTable(path: directory.path).processes(.name("dockerd"))
    }
    #expect(error?.reason.contains("no process named dockerd is visible") == true)
    #expect(error?.reason.contains("hidepid") == true)
  }

  @Test("The host's /proc is recognized as that of this PID namespace")
  func ownNumbers() { #expect(ProcessTable().isInOwnPIDNamespace) }

  @Test func thisProcessIsNotFound() throws {
    let own = try #require(ProcessTable().status(of: getpid()))
    let name = String(decoding: own.kernelName, as: UTF8.self)
    #expect(try !ProcessTable().processes(.name(name)).contains { $0.pid == getpid() })
  }

  /// A process gets its name a moment after it starts.
  private func settled(_ name: String, _ count: Int = 1) async {
    await eventually("\(count) × \(name)") {
      (try? ProcessTable().processes(.name(name)))?.count == count
    }
  }

  @Test func namesOfFifteenBytesAreExact() async throws {
    let directory = try TemporaryDirectory()
    let name = uniqueName()
    let process = try await sleeper(name, in: directory)
    defer { process.end() }
    await settled(name)
    let table = ProcessTable()
    #expect(try table.processes(.name(name)).map(\.pid) == [process.pid])
    #expect(try table.processes(.name(String(name.dropLast()))).isEmpty)
    #expect(try table.processes(.name(name + "x")).isEmpty)
    #expect(try table.processes(.name("")).isEmpty)
  }

  @Test func longNamesAreComparedWhole() async throws {
    let directory = try TemporaryDirectory()
    let stem = uniqueName() + "-----------"
    let long = try TestProcess(directory.perl(named: stem + "proxy"), ["-e", "sleep"])
    let other = try TestProcess(directory.perl(named: stem + "worker"), ["-e", "sleep"])
    // For a script, the kernel's name is that of the script, and argv[0] is the interpreter. This script blocks without starting
    // another process, because a child would have the same name for a moment.
    let pipe = "\(directory.path)/pipe"
    #expect(mkfifo(pipe, 0o600) == 0)
    let script = try TestProcess(
      try directory.file(stem + "script", "#!/bin/sh\nread -r word <\(pipe)\n"), [])
    defer { for process in [long, other, script] { process.end() } }
    await settled(String(stem.prefix(15)), 3)
    let table = ProcessTable()
    #expect(try table.processes(.name(stem + "proxy")).map(\.pid) == [long.pid])
    #expect(try table.processes(.name(stem + "worker")).map(\.pid) == [other.pid])
    #expect(try table.processes(.name(stem + "script")).map(\.pid) == [script.pid])
    #expect(try table.processes(.name(String(stem.prefix(15)))).count == 3)
    #expect(try table.processes(.name(stem + "none")).isEmpty)
  }
}
