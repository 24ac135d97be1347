import CLinux
import Glibc
import HostTools
import Subprocess
import Synchronization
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
  var explain: @Sendable (String, SubprocessError) -> String = startFailure

  /// Runs the script. If the task is cancelled, its process group is killed.
  func result() async -> CheckResult {
    guard let user = script.user else {
      await blocking {
        // The first look-up of the name may block too.
        _ = Account.own
        waitForFiles()
      }
      return await result(as: nil)
    }
    let validated = await blocking { validate(for: user) }
    guard let refusal = validated.refusal else { return await result(as: validated.account) }
    return CheckResult(.failure, await blocking { addingCommaHint(to: refusal, of: script.command) })
  }

  /// Blocks while the program or its interpreter is on a share that hangs. Subprocess starts all programs on one
  /// thread, so waiting in execve(2) would block all other scripts. Only opening a file always reaches its server.
  private func waitForFiles() {
    guard let interpreter = interpreterLine(of: script.command[0]).first else { return }
    _ = SmallFile.head(interpreter)
  }

  /// Looks up the user, and finds out whether the script may run as that user. May block.
  private func validate(for user: String) -> (account: Account?, refusal: String?) {
    let validation = ScriptValidation(script.command, user: user)
    let account = script.hasHelperGroups ? Account(named: user)?.inHelper : Account(named: user)
    if let refusal = validation.refusal(for: account) { return (account, refusal) }
    guard let other = account, other.id != geteuid() else {
      waitForFiles()
      return (account, nil)
    }
    // setpriv would report a program that cannot start only as an exit status.
    return (other, validation.startProblem(for: other))
  }

  private func result(as account: Account?) async -> CheckResult {
    let program = script.command[0]
    // A hook whose share has returned must not run for a role that is over.
    guard !Task.isCancelled else { return CheckResult(.failure, "\(program.hidingArguments): not started in time") }
    var retriesLeft = Self.maxBusyRetries
    while true {
      do {
        return await judge(try await execute(as: account))
      } catch let error as SubprocessError where error.underlyingError == .textFileBusy && retriesLeft > 0 {
        retriesLeft -= 1
        try? await Task.sleep(for: Self.busyBackoff)
      } catch let error as SubprocessError {
        return await blocking {
          var result = CheckResult(.failure, addingCommaHint(to: explain(program, error), of: script.command))
          result.needsNoPrivileges = !isReservedForOtherUsers(program)
          return result
        }
      } catch Errno.tooManyOpenFiles {
        return CheckResult(.failure, "\(program.hidingArguments): too many open files (raise LimitNOFILE)")
      } catch {
        return CheckResult(.failure, "\(program.hidingArguments): cannot wait for the process: \(error)")
      }
    }
  }

  /// Runs `body` on a thread of its own, where it may block.
  private func blocking<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { continuation in
      HostThread.run { continuation.resume(returning: body()) }
    }
  }

  /// How often the start of a program that is open for writing is repeated. Usually the program is being replaced.
  private static let maxBusyRetries = 10
  private static let busyBackoff = Duration.milliseconds(10)

  /// The number of descriptors that a start needs: two pipes, the input, and the pidfd.
  private static let descriptorsPerStart = 6
  /// The number of descriptors that Subprocess opens for the first program, and keeps.
  private static let permanentDescriptors = 4
  private static let hasStartedAny = Atomic(false)

  /// Gives a script a new process group, whose ID is the script's pid, and no controlling terminal. With root's terminal,
  /// a script could type commands into root's shell (TIOCSTI).
  ///
  /// A helper has no terminal. Its scripts stay in its session, by which the launcher finds them if the helper dies.
  private static var isolation: PlatformOptions {
    var options = PlatformOptions()
    if mayHaveTerminal {
      options.createSession = true
    } else {
      options.processGroupID = 0
    }
    return options
  }

  /// Only ENXIO proves that this process has no controlling terminal. tty(4)
  private static let mayHaveTerminal: Bool = {
    let terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    guard terminal >= 0 else { return errno != ENXIO }
    close(terminal)
    return true
  }()

  private func execute(as account: Account?) async throws -> TerminationStatus {
    // Subprocess ends vipd if it cannot open a pipe.
    let claim = await DescriptorClaim.wait {
      let isFirst = !Self.hasStartedAny.load(ordering: .relaxed)
      return Self.descriptorsPerStart + (isFirst ? Self.permanentDescriptors : 0)
    }
    guard let claim else { throw Errno.tooManyOpenFiles }
    let command = command(as: account)
    let pipe = try OutputPipe()
    let result = try await Subprocess.run(
      .path(FilePath(command[0])), arguments: Arguments(Array(command.dropFirst())),
      environment: .custom(environment(of: account ?? Account.own)),
      workingDirectory: "/", platformOptions: Self.isolation, input: try standardInput(), output: pipe.destination,
      error: pipe.destination
    ) { execution in
      let process = execution.processIdentifier
      Self.hasStartedAny.store(true, ordering: .relaxed)
      claim.end()
      run.setStarted(pid: process.value)
      let reader = Task(executorPreference: CheckLoop.shared.executor) {
        await pipe.forward(to: run, waitingWith: descriptors)
      }
      let waitFailure = await waitForExit(pidfd: process.processDescriptor)
      // Even if the script has ended, other processes of its group may still run. If there are none, this fails, which
      // is harmless.
      let hasEndedByItself = waitFailure == nil && !Task.isCancelled && !run.isTerminated
      if !script.leavesChildren || !hasEndedByItself { kill(-process.value, SIGKILL) }
      run.setEnded()
      reader.cancel()
      await reader.value
      if let waitFailure { throw waitFailure }
    }
    return result.terminationStatus
  }

  /// Waits until the process has ended or the task is cancelled.
  ///
  /// - Returns: The error if the process cannot be watched; nil otherwise.
  private func waitForExit(pidfd: CInt) async -> (any Error)? {
    guard pidfd >= 0 else { return Errno.tooManyOpenFiles }
    do {
      _ = try await descriptors.wait(for: [pidfd], until: nil)
      return nil
    } catch {
      return error
    }
  }

  private func environment(of account: Account?) -> [Environment.Key: String] {
    var variables: [Environment.Key: String] = [:]
    for (name, value) in script.hidingShellLine.environment { variables[Environment.Key(stringLiteral: name)] = value }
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
  private func standardInput() throws -> FileDescriptorInput {
    let file: FileDescriptor
    if script.input.isEmpty {
      file = try FileDescriptor.open("/dev/null", .readOnly, options: .closeOnExec)
    } else {
      file = FileDescriptor(rawValue: clinux_file_in_memory(script.input, script.input.count))
      guard file.rawValue >= 0 else { throw Errno(rawValue: errno) }
    }
    return .fileDescriptor(file, closeAfterSpawningProcess: true)
  }

  /// The command line that runs the script as `account`.
  ///
  /// setpriv changes the user, and replaces itself by the program. Subprocess's own way can hang: it calls glibc's
  /// setuid in a child of clone3, where setuid waits for the parent's threads.
  private func command(as account: Account?) -> [String] {
    let command: [String] = script.hidingShellLine.command
    guard let account, account.id != geteuid() else { return command }
    let groups = account.groups.map(String.init).joined(separator: ",")
    return ["/usr/bin/setpriv", "--reuid=\(account.id)", "--regid=\(account.group)", "--groups=\(groups)", "--"]
      + command
  }

  private func judge(_ status: TerminationStatus) async -> CheckResult {
    let output = run.output
    let ending =
      switch status {
      case .exited(let code): "exit status \(code)"
      case .signaled(let signal): "killed by signal \(Self.describe(signal: signal))"
      }
    if status.isSuccess { return CheckResult(.success, ending + output.quotation, output: output.text) }
    // A script that works in an admin's shell often fails only because vipd runs it as another user.
    var user: String = " as user \(script.user ?? Account.ownName)"
    let isPingForbidden: Bool = await isPingForbidden()
    if isPingForbidden { user += ", who may not ping (allow it with the sysctl \(PingPermission.setting))" }
    var result = CheckResult(.failure, ending + user + output.quotation, output: output.text)
    result.needsNoPrivileges = isPingForbidden || status == Self.commandNotFound || output.reportsMissingFile
    return result
  }

  /// The exit status of a shell, and of `env`, for a program that does not exist. POSIX, Shell Command Language §2.8.2
  private static let commandNotFound: TerminationStatus = .exited(127)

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
