import Glibc
import HostTools
import SystemPackage
import TextOutput

/// Starts the agent again as root, on the same input and output.
///
/// pam_faillock counts each prompt that gets no answer as a failure, and locks the account after three. So sudo asks only
/// when the admin's vipctl has a password, and never a second time.
enum Sudo {
  /// The line with which sudo asks for the password, which it reads from standard input.
  static let prompt: String = "vipctl-apply-password"

  enum Outcome {
    /// The agent has run as root, and has ended.
    case served
    case needsPassword
  }

  static func runAgent(hasPassword: Bool) throws -> Outcome {
    let options: [String] = hasPassword ? ["-S", "-p", "\n\(prompt)\n"] : ["-n"]
    let (readEnd, writeEnd) = try FileDescriptor.pipe(options: .closeOnExec)
    defer { try? readEnd.close() }
    // Only its words tell why sudo has refused.
    setenv("LC_ALL", "C", 1)
    let sudo: ChildProcess
    do {
      defer { try? writeEnd.close() }
      sudo = try ChildProcess(["sudo"] + options + ["--", "vipctl", ApplyAgentCommand.name], errors: writeEnd)
    } catch {
      throw CommandFailure("cannot start sudo: \(systemError(error.rawValue)) (log in as root, with --user)")
    }

    var errors = LineChannel(reading: readEnd.rawValue)
    var lastWords: String = "sudo has failed"
    var hasAsked: Bool = false
    while let line = try errors.nextText() {
      guard line == prompt else {
        if !line.isEmpty { lastWords = line }
        continue
      }
      if hasAsked {
        guard kill(sudo.id, SIGKILL) == 0 else { throw CommandFailure("sudo has rejected the password") }
        try sudo.wait()
        return .needsPassword
      }
      hasAsked = true
      try LineChannel.send(ApplyResponse.awaitsPassword, to: STDOUT_FILENO, by: .now + ApplyAgentCommand.maxSilence)
    }
    if try sudo.wait() == .exited(0) { return .served }
    guard lastWords.contains(/(password|authentication) is required|incorrect password/) else {
      throw CommandFailure(lastWords)
    }
    return .needsPassword
  }
}
