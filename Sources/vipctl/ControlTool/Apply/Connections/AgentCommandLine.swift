import Glibc
import HostTools

/// The command that starts a node's agent: on this host, or through the admin's ssh. What the node's login shell gets
/// is constant.
struct AgentCommandLine: Sendable, Hashable {
  private static let sshOptions: [String] =
    ["BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "RemoteCommand=none"].flatMap { ["-o", $0] }
  private static let sudoUser: Account? = geteuid() == 0 ? Terminal.variable("SUDO_USER").flatMap(Account.init) : nil

  /// The host for ssh; nil for this host.
  var host: String?
  /// The login; nil leaves it to ssh's configuration.
  var user: String?

  var words: [String] {
    guard let host else { return ["vipctl", ApplyAgentCommand.name] }
    let login: [String] = user.map { ["-l", $0] } ?? []
    return Self.asAdmin + ["ssh", "-T"] + Self.sshOptions + login + ["--", host, "vipctl \(ApplyAgentCommand.name)"]
  }

  /// What to try if no agent has started.
  var advice: String {
    guard let host else { return "run it as root" }
    let destination: String = [user, host].compactMap(\.self).joined(separator: "@")
    let admin: String = Self.sudoUser.map { "\($0.name), the SUDO_USER," } ?? Account.ownName
    return
      "for \(admin) `ssh \(destination)` must work without a prompt, and allow `sudo vipctl`; --user sets the login"
  }

  /// The words that run ssh as the user who called sudo, because the keys and known hosts are that user's.
  private static var asAdmin: [String] {
    guard let admin = sudoUser else { return [] }
    let identity: [String] = ["setpriv", "--reuid=\(admin.id)", "--regid=\(admin.group)", "--init-groups"]
    return identity + ["env", "HOME=\(admin.home)"] + [agentVariable].compactMap(\.self)
  }

  /// sudo removes the socket of ssh's agent from the environment, but still has it in its own. After `sudo -i`, a shell
  /// is in between.
  private static var agentVariable: String? {
    let lineage: UnfoldFirstSequence<pid_t> = sequence(first: getpid()) { process in
      SmallFile.text("/proc/\(process)/status")?.firstMatch(of: /\nPPid:\s*([1-9]\d*)/).flatMap { pid_t($0.1) }
    }
    let variables: [Substring] = lineage.flatMap { SmallFile.text("/proc/\($0)/environ")?.split(separator: "\0") ?? [] }
    return variables.first { $0.hasPrefix("SSH_AUTH_SOCK=") }.map(String.init)
  }
}
