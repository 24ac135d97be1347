// Decides who may send commands. The socket's file mode controls who can connect and read the status. Commands are
// only for root and admins.

import CLinux
import Glibc
import HostTools
import NIOCore

/// The user and groups of a client on the Unix socket, as the kernel recorded them when it connected.
struct PeerCredentials: Sendable, Hashable {
  /// A user in more groups than this cannot send commands.
  private static let maxGroups = 1024

  var user: uid_t
  /// The primary group and all supplementary groups.
  var groups: Set<gid_t>

  var isRoot: Bool { user == 0 }

  /// The user's name. May block, but not for root, whose commands must work even if the server with the names is down.
  var name: String { isRoot ? "root" : userName(user) }
}

extension PeerCredentials {
  /// Reads the credentials of the channel's client; nil if the kernel does not provide them.
  init?(of channel: any Channel) {
    let descriptor = try? channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(
      of: NIOBSDSocket.Handle.self, { $0 })
    guard let descriptor else { return nil }
    var user = uid_t.max
    var group = gid_t.max
    var groups = [gid_t](repeating: gid_t.max, count: Self.maxGroups)
    let count = clinux_peer_identity(descriptor, &user, &group, &groups, CInt(groups.count))
    guard count >= 0 else { return nil }
    self.init(user: user, groups: Set(groups.prefix(Int(count)) + [group]))
  }
}

/// Who may send commands: root, the members of a group, and the user who started vipd without root.
struct ControlPermissions: Sendable {
  static let adminGroup = "vipd-admin"

  /// The user who started vipd without root; nil for a service.
  var owner: uid_t?
  /// The ID of the group, which may be created while vipd runs; nil if it does not exist. May block.
  var adminGroup: @Sendable () -> gid_t? = { groupNumber(adminGroup) }

  /// An error message with the fix; nil if the caller may send this command. May block, but not for root.
  func refusal(of caller: PeerCredentials, to verb: String) -> String? {
    if caller.isRoot || caller.user == owner { return nil }
    if let admins = adminGroup(), caller.groups.contains(admins) { return nil }
    return "\(caller.name) may not \(verb): only root and members of the group \(Self.adminGroup) may"
      + " (usermod -aG \(Self.adminGroup) NAME, then log in again)"
  }
}
