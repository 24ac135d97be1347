import CLinux
import Glibc
import HostTools
import SystemPackage
import TextOutput
import Watches

/// One run of a script, in its own process group.
///
/// A script runs as its configured `user`, or else as this process's user. Only as root does it have capabilities:
/// execve(2) leaves other users only ambient ones, and vipd has none. The program's file may still grant its own.
/// capabilities(7)
///
/// The group is killed before its first process is reaped. Afterwards, another process could get the same number.
struct ScriptExecution: Sendable {
  let script: Invocation
  let descriptors: any DescriptorWaiting
  let run: ScriptRun
  /// Explains why a program could not be started.
  var explain: @Sendable (String, Errno) -> String = startFailure

  /// How often the start of a program that is open for writing is tried. Usually the program is being replaced.
  private static let maxBusyAttempts: Int = 11
  private static let busyBackoffMicroseconds: useconds_t = 10_000

  private enum Start {
    case running(ChildProcess, OutputPipe)
    case failed(CheckResult)
  }

  /// Runs the script. If the task is cancelled, its process group is killed.
  func result() async -> CheckResult {
    switch await blocking({ start() }) {
    case .failed(let result): return result
    case .running(let process, let pipe):
      do {
        return await judge(try await finish(process, reading: pipe))
      } catch {
        return CheckResult(.failure, "\(script.command[0].hidingArguments): cannot wait for the process: \(error)")
      }
    }
  }

  /// Runs `body` on a thread of its own, where it may block.
  private func blocking<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { continuation in
      HostThread.run { continuation.resume(returning: body()) }
    }
  }

  // MARK: The start, which may block

  private func start() -> Start {
    let program: String = script.command[0]
    func failure(_ cause: String) -> CheckResult {
      CheckResult(.failure, addingCommaHint(to: cause, of: script.command))
    }
    let (account, refusal) = script.user.map(validate) ?? (nil, nil)
    if let refusal { return .failed(failure(refusal)) }
    // A child that hangs in its start would outlive vipd, and run the script when the share returns.
    waitForFiles()
    for attempt in 1...Self.maxBusyAttempts where !run.isKilled {
      do throws(Errno) {
        return try spawn(as: account)
      } catch  where error == .textFileBusy && attempt < Self.maxBusyAttempts {
        usleep(Self.busyBackoffMicroseconds)
      } catch {
        var result: CheckResult = failure(explain(program, error))
        result.needsNoPrivileges = !isReservedForOtherUsers(program)
        return .failed(result)
      }
    }
    return .failed(CheckResult(.failure, "\(program.hidingArguments): not started in time"))
  }

  /// Blocks while the program or its interpreter is on a share that hangs. Only opening a file always reaches its server.
  private func waitForFiles() {
    guard let interpreter = interpreterLine(of: script.command[0]).first else { return }
    _ = SmallFile.head(interpreter)
  }

  /// Looks up the user, and finds out whether the script may run as that user.
  private func validate(for user: String) -> (account: Account?, refusal: String?) {
    let validation = ScriptValidation(script.command, user: user)
    let account = script.hasHelperGroups ? Account(named: user)?.inHelper : Account(named: user)
    if let refusal = validation.refusal(for: account) { return (account, refusal) }
    guard let other = account, other.id != geteuid() else { return (account, nil) }
    // setpriv would report a program that cannot start only as an exit status.
    return (other, validation.startProblem(for: other))
  }

  private func spawn(as account: Account?) throws(Errno) -> Start {
    let hidden: Invocation = script.hidingShellLine
    let pipe = try OutputPipe()
    let input: FileDescriptor = try standardInput()
    defer { try? input.close() }
    let process = try ChildProcess(
      Self.words(running: hidden.command, as: account),
      environment: environment(hidden.environment, of: account ?? Account.own),
      directory: "/", isolation: Self.isolation, input: input, output: pipe.writeEnd, errors: pipe.writeEnd)
    run.setStarted(pid: process.id)
    return .running(process, pipe)
  }

  /// Gives a script a new process group, whose ID is the script's pid, and no controlling terminal. With root's terminal,
  /// a script could type commands into root's shell (TIOCSTI).
  ///
  /// A helper has no terminal. Its scripts stay in its session, by which the launcher finds them if the helper dies.
  private static var isolation: ChildProcess.Isolation { mayHaveTerminal ? .session : .group }

  /// Only ENXIO proves that this process has no controlling terminal. tty(4)
  private static let mayHaveTerminal: Bool = {
    let terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    guard terminal >= 0 else { return errno != ENXIO }
    close(terminal)
    return true
  }()

  private func environment(_ own: [String: String], of account: Account?) -> [String: String] {
    var variables: [String: String] = own
    variables["PATH"] = TrackerHost.searchPath
    if let account {
      variables["HOME"] = account.home
      variables["USER"] = account.name
      variables["LOGNAME"] = account.name
    }
    return variables
  }

  /// The script's input, as a file in memory: with a pipe, a program that ends without reading would end the writer
  /// (SIGPIPE).
  private func standardInput() throws(Errno) -> FileDescriptor {
    guard script.input.isEmpty else { return try .inMemory(script.input) }
    let null: CInt = open("/dev/null", O_RDONLY | O_CLOEXEC)
    guard null >= 0 else { throw Errno(rawValue: errno) }
    return FileDescriptor(rawValue: null)
  }

  /// posix_spawn(3) cannot change the user. setpriv does that, and replaces itself by the program.
  private static func words(running command: [String], as account: Account?) -> [String] {
    guard let account, account.id != geteuid() else { return command }
    let groups = account.groups.map(String.init).joined(separator: ",")
    return ["/usr/bin/setpriv", "--reuid=\(account.id)", "--regid=\(account.group)", "--groups=\(groups)", "--"]
      + command
  }

  // MARK: The end

  /// Collects the output until the process ends or the task is cancelled, and then reaps the process.
  private func finish(_ process: ChildProcess, reading pipe: OutputPipe) async throws -> ChildProcess.Ending {
    var hasEnded: Bool = false
    var failure: (any Error)?
    do {
      let end: FileDescriptor = try process.watchEnd()
      defer { try? end.close() }
      while !hasEnded, !Task.isCancelled,
        try await descriptors.wait(for: [end.rawValue, pipe.readEnd.rawValue], until: nil)
      {
        hasEnded = end.isReadable()
        pipe.read(into: run)
      }
    } catch {
      failure = error
    }
    // Even if the script has ended, other processes of its group may still run. If there are none, this fails, which is
    // harmless.
    if !script.leavesChildren || !hasEnded || run.isTerminated { kill(-process.id, SIGKILL) }
    run.setEnded()
    if hasEnded { return try process.wait() }
    // A killed process may hang in the kernel.
    let ending: Result<ChildProcess.Ending, any Error> = await blocking { Result { try process.wait() } }
    pipe.read(into: run)
    if let failure { throw failure }
    return try ending.get()
  }

  private func judge(_ status: ChildProcess.Ending) async -> CheckResult {
    let output = run.output
    let ending =
      switch status {
      case .exited(let code): "exit status \(code)"
      case .signaled(let signal): "killed by signal \(Self.describe(signal: signal))"
      }
    if status == .exited(0) { return CheckResult(.success, ending + output.quotation, output: output.text) }
    // A script that works in an admin's shell often fails only because vipd runs it as another user.
    var user: String = " as user \(script.user ?? Account.ownName)"
    let isPingForbidden: Bool = await isPingForbidden()
    if isPingForbidden { user += ", who may not ping (allow it with the sysctl \(PingPermission.setting))" }
    var result = CheckResult(.failure, ending + user + output.quotation, output: output.text)
    result.needsNoPrivileges = isPingForbidden || status == Self.commandNotFound || output.reportsMissingFile
    return result
  }

  /// The exit status of a shell, and of `env`, for a program that does not exist. POSIX, Shell Command Language §2.8.2
  private static let commandNotFound: ChildProcess.Ending = .exited(127)

  /// Whether the script calls ping, and the kernel refuses that. ping's own message, if it is not discarded, asks for
  /// a capability instead. With a `user`, ping gets that capability from its file.
  private func isPingForbidden() async -> Bool {
    guard script.user == nil, !PingPermission.isGranted else { return false }
    return await blocking {
      ScriptValidation(script.command, user: nil).texts().contains(where: PingPermission.isNeeded)
    }
  }

  /// A signal's number, with its name if it has one: `9 (SIGKILL)`.
  private static func describe(signal: CInt) -> String {
    guard let name = clinux_signal_name(signal) else { return "\(signal)" }
    return "\(signal) (SIG\(String(cString: name)))"
  }
}
