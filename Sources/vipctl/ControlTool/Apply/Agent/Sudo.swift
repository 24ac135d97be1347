import Glibc
import HostTools
import SystemPackage
import TextOutput

/// Starts the agent again as root, on the same input and output.
///
/// pam_faillock counts each prompt that gets no answer as a failure, and locks the account after three. So a sudo whose
/// prompt cannot be answered is killed. `sudo -n` would not do: it skips the modules that need no password, such as
/// pam_ssh_agent_auth, and a wrong password would still cause a second prompt.
enum Sudo {
  /// The line with which sudo asks for the password, which it reads from standard input.
  static let prompt: String = "vipctl-apply-password"

  enum Outcome {
    /// The agent has run as root, and has ended.
    case served
    /// With sudo's last line if it has rejected a password.
    case needsPassword(complaint: String?)
  }

  static func runAgent(hasPassword: Bool) throws -> Outcome {
    let (readEnd, writeEnd) = try FileDescriptor.pipe(options: .closeOnExec)
    defer { try? readEnd.close() }
    let sudo: ChildProcess
    do {
      defer { try? writeEnd.close() }
      sudo = try ChildProcess(
        ["sudo", "-S", "-p", "\n\(prompt)\n", "--", "vipctl", ApplyAgentCommand.name], errors: writeEnd)
    } catch {
      throw CommandFailure("cannot start sudo: \(systemError(error.rawValue)) (log in as root, with --user)")
    }

    var errors = LineChannel(reading: readEnd.rawValue)
    var lastWords: String?
    var hasAnswered: Bool = false
    while let line = try errors.nextText() {
      guard line.text == prompt || !line.hasEnd else {
        if !line.text.isEmpty { lastWords = line.text }
        continue
      }
      if line.hasEnd, hasPassword, !hasAnswered {
        try LineChannel.send(ApplyResponse.awaitsPassword, to: STDOUT_FILENO, by: .now + ApplyAgentCommand.maxSilence)
        hasAnswered = true
        lastWords = nil
        continue
      }
      guard kill(sudo.id, SIGKILL) == 0 else {
        throw CommandFailure(lastWords ?? "sudo wants a password that vipctl cannot give it")
      }
      try sudo.wait()
      // Another prompt than vipctl's own, such as that for a new password.
      guard line.hasEnd else { throw CommandFailure(lastWords ?? line.text) }
      guard !hasAnswered || lastWords != nil else {
        throw CommandFailure("after the password, it asks for a second factor, which vipctl cannot give it")
      }
      return .needsPassword(complaint: hasAnswered ? lastWords : nil)
    }
    guard try sudo.wait() == .exited(0) else { throw CommandFailure(lastWords ?? "sudo has failed") }
    return .served
  }
}
