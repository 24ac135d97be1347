// Users and groups.

import Glibc

/// `alice`, or `user 1000` if this host has no name for the user. May block: on some hosts, a server has the names.
package func userName(_ id: uid_t) -> String {
  var entry = passwd()
  var found: UnsafeMutablePointer<passwd>?
  var buffer = [CChar](repeating: 0, count: 16 << 10)
  guard getpwuid_r(id, &entry, &buffer, buffer.count, &found) == 0, found != nil, let name = entry.pw_name else {
    return "user \(id)"
  }
  return String(cString: name)
}

/// A user of this host.
package struct Account: Sendable {
  package let name: String
  package let id: uid_t
  package let group: gid_t
  /// Including ``group``.
  package let groups: [gid_t]
  package let home: String

  /// Nil if there is no such user. May block.
  package init?(named name: String) {
    var entry = passwd()
    var found: UnsafeMutablePointer<passwd>?
    let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: 16 << 10)
    defer { buffer.deallocate() }
    guard getpwnam_r(name, &entry, buffer, 16 << 10, &found) == 0, found != nil else { return nil }
    (self.name, id, group, home) = (name, entry.pw_uid, entry.pw_gid, entry.pw_dir.map { String(cString: $0) } ?? "/")
    var all = [gid_t](repeating: 0, count: 1024)
    var count = CInt(all.count)
    groups = getgrouplist(name, group, &all, &count) < 0 ? [group] : Array(all.prefix(Int(count)))
  }
}

/// Nil if there is no group with this name. May block.
package func groupNumber(_ name: String) -> gid_t? {
  var entry = group()
  var found: UnsafeMutablePointer<group>?
  var buffer = [CChar](repeating: 0, count: 64 << 10)
  guard getgrnam_r(name, &entry, &buffer, buffer.count, &found) == 0, found != nil else { return nil }
  return entry.gr_gid
}

/// The groups in /etc/group. Never asks a server, which may not be reachable while the host starts.
package struct LocalGroups {
  private let lines: [[Substring]]

  /// Each line has the group's name, a password, its number, and its members.
  package init() {
    lines = (SmallFile.text("/etc/group") ?? "").split(separator: "\n")
      .map { $0.split(separator: ":", omittingEmptySubsequences: false) }.filter { $0.count == 4 }
  }

  package subscript(name: String) -> gid_t? { lines.first { $0[0] == name }.flatMap { gid_t($0[2]) } }

  /// The other groups of a user, such as docker.
  package func groups(of user: String) -> [gid_t] {
    lines.filter { $0[3].split(separator: ",").contains { $0 == user } }.compactMap { gid_t($0[2]) }
  }
}
