// Looks up this host's users and groups by name or by number.

import Glibc

private let userEntryBytes = 16 << 10
private let groupEntryBytes = 64 << 10
private let maxGroupsOfUser = 1024

/// A user's name for messages: `alice`, or `user 1000` if this host has no name for the user. May block: on some hosts,
/// a server has the names.
public func userName(_ id: uid_t) -> String { lookUpName(of: id) ?? "user \(id)" }

private func lookUpName(of id: uid_t) -> String? {
  var entry = passwd()
  var found: UnsafeMutablePointer<passwd>?
  // The strings of `entry` point into this buffer, so the buffer must stay valid until the name is copied.
  let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: userEntryBytes)
  defer { buffer.deallocate() }
  guard getpwuid_r(id, &entry, buffer, userEntryBytes, &found) == 0, found != nil else { return nil }
  return entry.pw_name.map { String(cString: $0) }
}

/// A user of this host.
public struct Account: Sendable {
  public let name: String
  public let id: uid_t
  /// The primary group.
  public let group: gid_t
  /// The groups that a script of this user gets. A script of this process's own user inherits those of the process.
  public private(set) var groups: [gid_t]
  public let home: String

  /// The name of this process's user at the first use, or its number if it has no name. That first use may block.
  public static let ownName: String = lookUpName(of: geteuid()) ?? "\(geteuid())"

  /// The user that has ``ownName``; nil if there is none. The first use may block.
  public static let own: Account? = Account(named: ownName)

  /// Looks up a user; nil if there is no such user. May block.
  public init?(named name: String) {
    var entry = passwd()
    var found: UnsafeMutablePointer<passwd>?
    let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: userEntryBytes)
    defer { buffer.deallocate() }
    guard getpwnam_r(name, &entry, buffer, userEntryBytes, &found) == 0, found != nil else { return nil }
    self.name = name
    id = entry.pw_uid
    group = entry.pw_gid
    home = entry.pw_dir.map { String(cString: $0) } ?? "/"
    groups = id == geteuid() ? Self.inheritedGroups : Self.lookUpGroups(of: name, primary: group)
  }

  private static var inheritedGroups: [gid_t] {
    var all = [gid_t](repeating: 0, count: maxGroupsOfUser)
    let count = getgroups(CInt(all.count), &all)
    return count >= 0 ? Array(all.prefix(Int(count))) : [getegid()]
  }

  /// Asks every source in nsswitch.conf, even about a local user such as root, so it blocks during an LDAP outage.
  private static func lookUpGroups(of name: String, primary group: gid_t) -> [gid_t] {
    var all = [gid_t](repeating: 0, count: maxGroupsOfUser)
    var count = CInt(all.count)
    let isListed = getgrouplist(name, group, &all, &count) >= 0
    return isListed ? Array(all.prefix(Int(count))) : [group]
  }

  /// This user with the groups that it has in a helper. Each helper is also in the group vipd. May block.
  public var inHelper: Account {
    var account = self
    if let shared = groupNumber("vipd") { account.groups.append(shared) }
    return account
  }
}

/// The ID of a group; nil if there is no group with this name. May block.
public func groupNumber(_ name: String) -> gid_t? {
  var entry = group()
  var found: UnsafeMutablePointer<group>?
  var buffer = [CChar](repeating: 0, count: groupEntryBytes)
  guard getgrnam_r(name, &entry, &buffer, buffer.count, &found) == 0, found != nil else { return nil }
  return entry.gr_gid
}

/// The groups in /etc/group. Never asks a server, which may not be reachable while the host starts.
public struct LocalGroups {
  private struct Entry {
    let name: Substring
    let id: gid_t?
    let members: [Substring]

    /// Reads `name:password:id:member,member`; nil for any other line. group(5)
    init?(line: Substring) {
      let fields = line.split(separator: ":", omittingEmptySubsequences: false)
      guard fields.count == 4 else { return nil }
      name = fields[0]
      id = gid_t(fields[2])
      members = fields[3].split(separator: ",")
    }
  }

  private let entries: [Entry]

  /// Reads /etc/group. There are no groups if it cannot be read.
  public init() {
    let text = SmallFile.text("/etc/group") ?? ""
    entries = text.split(separator: "\n").compactMap(Entry.init)
  }

  /// The ID of a group; nil if there is no group with this name.
  public subscript(name: String) -> gid_t? { entries.first { $0.name == name }?.id }

  /// The supplementary groups of a user, such as docker.
  public func groups(of user: String) -> [gid_t] {
    entries.filter { $0.members.contains(user[...]) }.compactMap(\.id)
  }
}
