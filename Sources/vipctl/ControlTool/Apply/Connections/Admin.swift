import Glibc
import HostTools
import TextOutput

/// The person who runs vipctl. Under sudo, ssh and the editor run as that user, whose keys and settings they need.
enum Admin {
  /// Nil unless vipctl runs as root through sudo.
  static let sudoUser: Account? = geteuid() == 0 ? Terminal.variable("SUDO_USER").flatMap(Account.init) : nil

  /// The login behind sudo, or else this process's own.
  static var login: String { sudoUser?.name ?? Account.ownName }

  static var author: Author {
    Author(login: login, host: oneLine(SmallFile.text("/proc/sys/kernel/hostname") ?? "an unknown host"))
  }

  /// The words that run a program as the admin.
  static func command(_ words: [String]) -> [String] {
    guard let admin = sudoUser else { return words }
    let identity: [String] = ["setpriv", "--reuid=\(admin.id)", "--regid=\(admin.group)", "--init-groups"]
    let variables: [String?] = [
      "HOME=\(admin.home)", "USER=\(admin.name)", "LOGNAME=\(admin.name)",
      variable("SSH_AUTH_SOCK").map { "SSH_AUTH_SOCK=\($0)" },
    ]
    return identity + ["env"] + variables.compactMap(\.self) + words
  }

  /// sudo removes most variables from the environment, but still has them in its own. After `sudo -i`, a shell is in
  /// between.
  static func variable(_ name: String) -> String? {
    guard sudoUser != nil else { return Terminal.variable(name) }
    return environments.lazy.compactMap { value(of: name, in: $0) }.first
  }

  /// The admin's own value of a variable that sudo replaces.
  static func variableBeforeSudo(_ name: String) -> String? {
    environments.first { value(of: "SUDO_USER", in: $0) == nil }.flatMap { value(of: name, in: $0) }
  }

  /// Those of this process and of its ancestors, as each was started.
  private static var environments: [[Substring]] {
    let lineage: UnfoldFirstSequence<pid_t> = sequence(first: getpid()) { process in
      SmallFile.text("/proc/\(process)/status")?.firstMatch(of: /\nPPid:\s*([1-9]\d*)/).flatMap { pid_t($0.1) }
    }
    return lineage.compactMap { SmallFile.text("/proc/\($0)/environ")?.split(separator: "\0") }
  }

  private static func value(of name: String, in environment: [Substring]) -> String? {
    environment.first { $0.hasPrefix("\(name)=") }.map { String($0.trimmingPrefix("\(name)=")) }
  }
}
