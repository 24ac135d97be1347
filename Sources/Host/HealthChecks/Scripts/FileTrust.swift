// Whether a file is safe to execute or to obey: no other user can change it, or anything on the way to it.

import CLinux
import Glibc
import HostTools
import TextOutput

/// Finds out whether an untrusted user can change a file. All functions may block.
public struct FileTrust {
  /// A path as the kernel sees it. A `String` would replace invalid bytes, and join a slash with a combining mark.
  private typealias RawPath = [CChar]

  /// Where a walk along a path has ended.
  private enum Destination {
    /// `isShared`: whether it is a directory to which untrusted users can add files, such as /tmp.
    case file(stat, isShared: Bool)
    /// Nothing was found, and no untrusted user can change that.
    case missing
    case refused(String)
  }

  /// The user who is trusted besides root; nil if there is none.
  private var account: (id: uid_t, name: String)?
  /// Whether messages cut a path at its first whitespace, because a password may follow.
  private var hidesArguments = false
  /// Whether messages say how to repair a wrong owner or mode.
  private var suggestsRemedy = true

  /// The maximum number of symbolic links in a path, as in the kernel. path_resolution(7)
  private static let maxLinks = 40
  private static let slash = CChar(UInt8(ascii: "/"))

  /// Trusts only root.
  public init() {}

  init(of account: Account, hidesArguments: Bool) {
    self.account = (account.id, account.name)
    self.hidesArguments = hidesArguments
  }

  /// Trusts root and this process's user. It suggests neither chown nor chmod, because whoever has opened the file
  /// before that can still write to it.
  public static var ofCaller: FileTrust {
    var trust = FileTrust()
    trust.account = (geteuid(), Account.ownName)
    trust.suggestsRemedy = false
    return trust
  }

  /// Why the file is not safe, with the fix.
  ///
  /// - Parameter opened: the status of the file that the caller has opened by this path, and still has open.
  /// - Returns: Nil if the file is safe. Without `opened`, an absolute path is also safe if it does not exist, and no
  ///   other user can create it.
  public func problem(with path: String, opened: stat? = nil) -> String? {
    if let opened, opened.st_mode & S_IFMT != S_IFREG { return "\(path): not a regular file, so its author is unknown" }
    let rawPath = RawPath(path.utf8CString.dropLast())
    let isAbsolute = rawPath.first == Self.slash
    let unresolved = "\(path): cannot find out who can change it (specify the file's absolute path)"
    switch isAbsolute ? walk(rawPath) : walkFromWorkingDirectory(rawPath) {
    case .refused(let problem): return problem
    case .missing: return isAbsolute && opened == nil ? nil : unresolved
    case .file(let file, let isShared):
      if let opened, !file.isSameFile(as: opened) { return unresolved }
      return isShared ? "\(cause(at: path)) (use a directory that only root can write to)" : nil
    }
  }

  /// Walks a relative path. The owner of the working directory may have removed it, or put something else in its place.
  private func walkFromWorkingDirectory(_ path: RawPath) -> Destination {
    var buffer = RawPath(repeating: 0, count: Int(PATH_MAX))
    var actual = stat()
    guard getcwd(&buffer, buffer.count) != nil, stat(".", &actual) == 0 else { return .missing }
    let directory = RawPath(buffer.prefix { $0 != 0 })
    let start = walk(directory)
    guard case .file(let found, _) = start else { return start }
    return found.isSameFile(as: actual) ? walk(directory + [Self.slash] + path) : .missing
  }

  /// Walks an absolute path as the kernel does, through each symbolic link.
  private func walk(_ path: RawPath) -> Destination {
    var pending = Array(path.split(separator: Self.slash).reversed())
    var reached: [RawPath.SubSequence] = []
    var linksFollowed = 0
    var file = stat()
    guard lstat("/", &file) == 0 else { return .refused("/: \(systemError(errno))") }
    // Whether untrusted users can add files to the directory that the walk has reached, as in /tmp.
    var isInSharedDirectory = false
    while let name = pending.popLast() {
      switch Self.text(of: name) {
      case ".": break
      case "..": _ = reached.popLast()
      default: reached.append(name)
      }
      let part = [Self.slash] + reached.joined(separator: [Self.slash])
      let text = Self.text(of: part)
      guard lstat(part + [0], &file) == 0 else {
        guard isInSharedDirectory, let problem = problem(withUnseen: text, error: errno) else { return .missing }
        return .refused(problem)
      }
      let isLink = file.st_mode & S_IFMT == S_IFLNK
      let isWritable = !isLink && isWritableByOthers(file, at: part)
      if let problem = problem(with: file, isWritableByOthers: isWritable, at: text) { return .refused(problem) }
      guard isLink else {
        isInSharedDirectory = isWritable
        continue
      }
      linksFollowed += 1
      guard linksFollowed <= Self.maxLinks, let target = Self.target(of: part) else {
        return .refused("\(shown(text)): \(systemError(ELOOP))")
      }
      reached = target.first == Self.slash ? [] : reached.dropLast()
      pending += target.split(separator: Self.slash).reversed()
    }
    return .file(file, isShared: isInSharedDirectory)
  }

  /// Why a path that was not found in a directory such as /tmp is not safe; nil if only root could tell.
  private func problem(withUnseen path: String, error: CInt) -> String? {
    if error == EACCES, geteuid() != 0 { return nil }
    guard error == ENOENT else { return "\(shown(path)): \(systemError(error))" }
    return "\(shown(path)): refused, because other users could create it "
      + "(use a directory that only root can write to, such as /run for a flag file)"
  }

  private func shown(_ path: String) -> String { hidesArguments ? path.hidingArguments : path }

  private func cause(at path: String) -> String {
    guard let account, account.id != 0 else { return "\(shown(path)): users other than root can change it" }
    return "\(shown(path)): users other than root and \(account.name) can change it"
  }

  private func problem(with file: stat, isWritableByOthers: Bool, at path: String) -> String? {
    let cause = cause(at: path)
    func refusal(_ remedy: String) -> String { suggestsRemedy ? "\(cause) (\(remedy))" : cause }
    func fix(_ command: String) -> String { shown(path) == path ? "\(command) \(path.shellWord)" : "see vipctl check" }
    guard file.st_uid == 0 || file.st_uid == account?.id else {
      let remedy =
        file.st_mode & S_IFMT == S_IFDIR ? "move the file to a directory owned by root" : fix("chown -h root")
      guard account != nil else { return refusal("only if you trust the file's content: \(remedy)") }
      return refusal("\(remedy), or run it as its owner with `user: \(userName(file.st_uid))`")
    }
    // In a sticky directory, others cannot replace what is not theirs.
    let isSticky = file.st_mode & S_IFMT == S_IFDIR && file.st_mode & S_ISVTX != 0
    return isWritableByOthers && !isSticky ? refusal(fix("chmod go-w")) : nil
  }

  /// Whether an untrusted user may have write permission. With an ACL, the group's bits are the most that the ACL
  /// grants to anyone. acl(5)
  private func isWritableByOthers(_ file: stat, at path: RawPath) -> Bool {
    guard file.st_mode & S_IWOTH == 0 else { return true }
    guard file.st_mode & S_IWGRP != 0 else { return false }
    return !isTrusted(group: file.st_gid) || clinux_has_access_list(path + [0])
  }

  private func isTrusted(group: gid_t) -> Bool {
    // A group with the user's name is the user's alone. Groups such as `users` are not.
    if let account, groupNumber(account.name) == group { return true }
    return group == 0
  }

  private static func target(of link: RawPath) -> RawPath? {
    var buffer = RawPath(repeating: 0, count: Int(PATH_MAX))
    let count = readlink(link + [0], &buffer, buffer.count)
    return count > 0 ? RawPath(buffer.prefix(count)) : nil
  }

  private static func text(of bytes: some Sequence<CChar>) -> String {
    String(decoding: bytes.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
  }
}

extension stat {
  fileprivate func isSameFile(as other: stat) -> Bool { st_dev == other.st_dev && st_ino == other.st_ino }
}
