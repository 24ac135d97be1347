import HostTools

/// The command that starts a node's agent: on this host, or through the admin's ssh. What the node's login shell gets
/// is constant.
struct AgentCommandLine: Sendable, Hashable {
  private static let sshOptions: [String] = [
    "BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "RemoteCommand=none", "ClearAllForwardings=yes",
  ].flatMap { ["-o", $0] }

  /// The host for ssh; nil for this host.
  var host: String?
  /// The login; nil leaves it to ssh's configuration.
  var user: String?

  var words: [String] {
    guard let host else { return ["vipctl", ApplyAgentCommand.name] }
    let login: [String] = user.map { ["-l", $0] } ?? []
    return Admin.command(["ssh", "-T"] + Self.sshOptions + login + ["--", host, "vipctl \(ApplyAgentCommand.name)"])
  }

  /// What to try if no agent has started.
  var advice: String {
    guard let host else { return "run it as root" }
    let destination: String = [user, host].compactMap(\.self).joined(separator: "@")
    let admin: String = Admin.sudoUser.map { "\($0.name), the SUDO_USER," } ?? Account.ownName
    return
      "for \(admin) `ssh \(destination)` must work without a prompt, and allow `sudo vipctl`; --user sets the login"
  }
}
