import CLinux
import Configuration
import Glibc
import HealthChecks
import HostTools
import ProblemTypes
import Synchronization
import TextOutput

/// Tests whether the helpers could use the host's cluster file after a restart.
///
/// Each helper has its own user, and reads the file itself. A running one remembers the file, so a wrong owner goes
/// unnoticed until the next upgrade stops all checks and alerts.
struct HelperAccess {
  /// The commands that let vipd and all helpers use the file.
  static let repair =
    "`chown root:vipd /etc/vipd && chmod 750 /etc/vipd`, and \(ClusterFile.repair(ClusterFile.standardPath))"

  private let path = ClusterFile.standardPath
  private let helpers: Set<HelperKind>

  /// - Parameter nodes: the nodes that this host may be.
  init(_ configuration: ClusterConfiguration, on nodes: [ClusterConfiguration.NodeEntry]) {
    helpers = Set(nodes.flatMap { configuration.helpers(on: $0.name) })
  }

  /// An error if a helper that has a job cannot read the file. Does not apply if vipd starts as root: its helpers then
  /// read the file before they drop their privileges.
  var unreadableFile: Problem? {
    let unprivileged = helpers.subtracting([.root]).map(\.name)
    let users = unprivileged.filter { user in canRead(path, as: user) == false }.sorted()
    return users.isEmpty ? nil : problem("\(users.inWords) cannot read it")
  }

  /// An error if the root helper has a job, and would not obey the file.
  var untrustedFile: Problem? {
    guard helpers.contains(.root), let cause = FileTrust().problem(with: path) else { return nil }
    return problem("vipd-root would refuse it: \(cause)")
  }

  private func problem(_ seen: String) -> Problem {
    Problem(
      .clusterFile, .error, path, seen: seen,
      why: "after the next restart or upgrade, health checks, hooks, and alerts would fail", advice: Self.repair,
      fix: [])
  }
}

/// Whether the user can read the file. Nil if there is no such user, or if the doctor is not root. All of vipd's
/// processes are in the group vipd.
func canRead(_ path: String, as user: String, adding extraGroups: [gid_t] = []) -> Bool? {
  guard let account = Account(named: user)?.inHelper else { return nil }
  let groups = account.groups + extraGroups
  let result = Mutex<Bool?>(nil)
  // A separate thread takes on the user's identity for file access, so that the rest of the doctor stays root.
  HostThread(named: "vipd-as-user") {
    guard clinux_access_files_as(account.id, account.group, groups, groups.count) else { return }
    result.withLock { $0 = SmallFile.head(path, limit: 1) != nil }
  }?.join()
  return result.withLock { $0 }
}
