// Programs that vipd runs with a timeout: hooks, and the scripts of trackers.

import Configuration
import Glibc
import TextOutput

/// A program to run, with its arguments, environment, input, and user.
public struct Invocation: Sendable {
  /// The program's absolute path and its arguments; never empty.
  var command: [String]
  /// The program's whole environment, except `PATH`.
  var environment: [String: String]
  /// The bytes on the program's standard input.
  var input: [UInt8]
  /// The user that the cluster file names. If there is one, the program is validated before each run, and this process
  /// must be root.
  var user: String?
  /// Whether `user` gets the groups that it has in a helper.
  var hasHelperGroups = false
  /// Whether the program's background jobs may outlive it. A check's jobs may not, because they would pile up.
  var leavesChildren = false

  public init(_ command: [String], user: String? = nil, environment: [String: String] = [:], input: [UInt8] = []) {
    precondition(!command.isEmpty, "empty commands are rejected when the cluster file is read")
    self.command = command
    self.environment = environment
    self.input = input
    self.user = user
  }

  /// The same invocation, in which a shell gets its `-c` line from the environment. On the shell's command line,
  /// `pgrep -f` would find its own pattern, and every user could read a password.
  var hidingShellLine: Invocation {
    guard let index = ScriptCommand(command).indexOfShellLine else { return self }
    var hidden: Invocation = self
    // A pattern could match a longer name.
    hidden.environment["_0"] = command[index]
    hidden.command[index] = #"eval "unset _0; $_0""#
    return hidden
  }
}

extension TrackerHost {
  /// How long a hook gets to end after SIGTERM.
  private static let terminationTimeout = Duration.seconds(2)
  /// How long the end of a hook is awaited after SIGKILL.
  private static let killTimeout = Duration.seconds(1)

  /// Runs a hook. At the timeout, or if the task is cancelled, its process group gets SIGTERM, and SIGKILL 2 s later.
  ///
  /// - Returns: the error, in one line; nil if it exited with 0.
  public func run(_ hook: Invocation, timeout: Duration) async -> String? {
    var hook = hook
    hook.leavesChildren = true
    let run = ScriptRun(hook, descriptors: descriptors)
    if let result = await run.result(within: timeout) { return result.verdict == .success ? nil : result.detail }
    let killDetail = run.killDetail
    // A cancelled task cannot wait itself.
    await Task.detached {
      if run.terminate(), await run.result(within: Self.terminationTimeout) != nil { return }
      run.kill()
      _ = await run.result(within: Self.killTimeout)
    }.value
    let reason = Task.isCancelled ? "the role has changed" : "timed out after \(timeout.written)"
    return oneLine("\(reason), \(killDetail)")
  }
}
