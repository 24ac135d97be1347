import CLinux
import Glibc
import HostTools
import Subprocess
import SystemPackage
import TextOutput

/// Runs shell scripts as root on this host, or through the admin's ssh on another. It never prompts, and never hangs.
struct RootShell: Sendable {
  /// The exit code of timeout(1).
  private static let timedOut: CInt = 124
  private static let maxOutputBytes: Int = 16 << 20
  private static let sshOptions: [String] =
    ["BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "RemoteCommand=none"].flatMap { ["-o", $0] }

  /// The host for ssh; nil for this host.
  var host: String?
  /// The login; nil leaves it to ssh's configuration.
  var user: String?
  var timeLimit: Duration

  /// Runs a script. The variables, each `NAME=VALUE`, are its environment, so no shell interprets them.
  ///
  /// - Returns: Its standard output.
  /// - Throws: `CommandFailure` with its standard error, unless it exits with 0.
  func run(_ script: String, variables: [String], input: [UInt8] = []) async throws -> [UInt8] {
    let seconds = timeLimit.components.seconds
    let asRoot = #"[ "$(id -u)" = 0 ] || set -- sudo -n -- "$@"; exec "$@""#
    // The NUL separates the output from whatever the login's profile prints. csh accepts no line break in a word.
    let line = #"printf '\0'; "# + script.replacing("\n", with: " ")
    var words = ["sh", "-c", asRoot, "sh", "timeout", "-k5", "\(seconds)", "env"] + variables + ["sh", "-ec", line]
    if let host {
      let login = user.map { ["-l", $0] } ?? []
      let ssh = ["ssh", "-T"] + Self.sshOptions + login + ["--", host, words.map(\.shellWord).joined(separator: " ")]
      words = ["timeout", "-k5", "\(seconds + 10)"] + Self.asAdmin + ssh
    }
    // In a session of its own, a step is not cut short by Control-C.
    var options = PlatformOptions()
    options.createSession = true
    let file = FileDescriptor(rawValue: clinux_file_in_memory(input, input.count))
    let result = try await Subprocess.run(
      .name(words[0]), arguments: Arguments(Array(words.dropFirst())), platformOptions: options,
      input: .fileDescriptor(file, closeAfterSpawningProcess: true), output: .bytes(limit: Self.maxOutputBytes),
      error: .string(limit: Self.maxOutputBytes))
    if result.terminationStatus.isSuccess { return Array(result.standardOutput.drop { $0 != 0 }.dropFirst()) }
    if result.terminationStatus == .exited(Self.timedOut) {
      throw CommandFailure("no response in \(timeLimit.inWords)")
    }
    let lines = result.standardError.split(whereSeparator: \.isNewline)
    let cause = lines.isEmpty ? "\(result.terminationStatus)" : lines.joined(separator: "; ")
    let hasStarted = result.standardOutput.contains(0)
    throw CommandFailure(hasStarted ? cause : "\(cause) (\(loginAdvice))")
  }

  private var loginAdvice: String {
    guard let host else { return "run `sudo vipctl apply`" }
    let destination = [user, host].compactMap(\.self).joined(separator: "@")
    let admin = Self.sudoUser?.name ?? Account.ownName
    return "`ssh \(destination) sudo -n true` must work for \(admin) without a prompt; --user sets the login"
  }

  private static let sudoUser: Account? = geteuid() == 0 ? Terminal.variable("SUDO_USER").flatMap(Account.init) : nil

  /// The words that run ssh as the user who called sudo, because the keys and known hosts are that user's. sudo removes
  /// the agent's socket from the environment, but still has it in its own.
  private static var asAdmin: [String] {
    guard let admin = sudoUser else { return [] }
    let environmentOfSudo = SmallFile.text("/proc/\(getppid())/environ")?.split(separator: "\0") ?? []
    let agent = environmentOfSudo.filter { $0.hasPrefix("SSH_AUTH_SOCK=") }.map(String.init)
    return ["setpriv", "--reuid=\(admin.id)", "--regid=\(admin.group)", "--init-groups", "env", "HOME=\(admin.home)"]
      + (Terminal.variable("SSH_AUTH_SOCK") == nil ? agent : [])
  }
}
