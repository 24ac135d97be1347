// Whether a file is safe to execute or to obey: no other user can change it, or anything on the way to it.

import CLinux
import Glibc
import HostTools
import TextOutput

/// Finds out whether an untrusted user can change a file.
public struct FileTrust {
  /// The user who is trusted besides root; nil if only root is.
  private let account: Account?

  /// The maximum number of symbolic links in a path, as in the kernel. path_resolution(7)
  private static let maxLinks = 40

  /// Trusts only root.
  public init() { account = nil }

  init(of account: Account) { self.account = account.id == 0 ? nil : account }

  /// Why the file is not safe, with the fix. Walks the path as the kernel does, through each symbolic link. May block.
  ///
  /// - Returns: Nil if the file is safe, or does not exist and no other user can create it.
  public func problem(with path: String) -> String? {
    var pending = Array(absolute(path).split(separator: "/").reversed())
    var reached: [Substring] = []
    var linksFollowed = 0
    // Whether untrusted users can add files to the directory that the walk has reached, as in /tmp.
    var isInSharedDirectory = false
    while let name = pending.popLast() {
      switch name {
      case ".": break
      case "..": _ = reached.popLast()
      default: reached.append(name)
      }
      let part = "/" + reached.joined(separator: "/")
      var file = stat()
      guard lstat(part, &file) == 0 else { return isInSharedDirectory ? problem(withUnseen: part, error: errno) : nil }
      if let problem = problem(with: file, at: part) { return problem }
      guard file.st_mode & S_IFMT == S_IFLNK else {
        isInSharedDirectory = isWritableByOthers(file, at: part)
        continue
      }
      linksFollowed += 1
      guard linksFollowed <= Self.maxLinks, let target = Self.target(of: part) else {
        return "\(part): \(systemError(ELOOP))"
      }
      reached = target.hasPrefix("/") ? [] : reached.dropLast()
      pending += target.split(separator: "/").reversed()
    }
    // In a directory such as /tmp, others can add files.
    return isInSharedDirectory ? "\(cause(at: path)) (use a directory that only root can write to)" : nil
  }

  /// Why a path that was not found in a directory such as /tmp is not safe; nil if only root could tell.
  private func problem(withUnseen path: String, error: CInt) -> String? {
    if error == EACCES, geteuid() != 0 { return nil }
    guard error == ENOENT else { return "\(path): \(systemError(error))" }
    return "\(path): refused, because other users could create it "
      + "(use a directory that only root can write to, such as /run for a flag file)"
  }

  private func cause(at path: String) -> String {
    guard let account else { return "\(path): users other than root can change it" }
    return "\(path): users other than root and \(account.name) can change it"
  }

  private func problem(with file: stat, at path: String) -> String? {
    let cause = cause(at: path)
    guard file.st_uid == 0 || file.st_uid == account?.id else {
      let remedy =
        file.st_mode & S_IFMT == S_IFDIR ? "move the file to a directory owned by root" : "chown -h root \(path)"
      return "\(cause) (\(remedy), or run it as its owner with `user: \(userName(file.st_uid))`)"
    }
    // In a sticky directory, others cannot replace what is not theirs.
    let isSticky = file.st_mode & S_IFMT == S_IFDIR && file.st_mode & S_ISVTX != 0
    let isLink = file.st_mode & S_IFMT == S_IFLNK
    guard !isLink, !isSticky, isWritableByOthers(file, at: path) else { return nil }
    return "\(cause) (chmod go-w \(path))"
  }

  /// Whether an untrusted user may have write permission. With an ACL, the group's bits are the most that the ACL
  /// grants to anyone. acl(5)
  private func isWritableByOthers(_ file: stat, at path: String) -> Bool {
    guard file.st_mode & S_IWOTH == 0 else { return true }
    guard file.st_mode & S_IWGRP != 0 else { return false }
    return !isTrusted(group: file.st_gid) || clinux_has_access_list(path)
  }

  private func isTrusted(group: gid_t) -> Bool {
    // A group with the user's name is the user's alone. Groups such as `users` are not.
    if let account, groupNumber(account.name) == group { return true }
    return group == 0
  }

  private func absolute(_ path: String) -> String {
    guard !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return path }
    defer { free(directory) }
    return String(cString: directory) + "/" + path
  }

  private static func target(of link: String) -> String? {
    var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
    let count = readlink(link, &buffer, buffer.count)
    guard count > 0 else { return nil }
    return String(decoding: buffer.prefix(count).map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
  }
}
