// Whether a script can run, and may run. The helpers, `vipctl doctor`, and `vipctl convert` all ask here, so they cannot disagree.

import CLinux
import Configuration
import Glibc
import HostTools
import Synchronization

/// All functions may block: files and the names of users can be on a server.
public struct ScriptValidation: Sendable {
  private let command: [String]
  private let user: String?

  private static let sandboxedUser = "vipd-checks"

  /// - Parameter user: as in the cluster file.
  public init(_ command: [String], user: String?) { (self.command, self.user) = (command, user) }

  /// Why the script would not run on this host; nil if nothing is known against it.
  public var problem: String? {
    let account = Account(named: user ?? Self.sandboxedUser)
    if let refusal = refusal(for: account) { return refusal }
    let files = ScriptCommand(command).executedFiles.filter { $0.hasPrefix("/") }
    if user == nil, let hidden = files.lazy.compactMap(sandboxProblem).first { return hidden }
    if let problem = startProblem(for: account ?? Account(named: "nobody")) { return problem }
    // A shell's line may start a file only if it exists.
    guard !command.contains("-c"), let missing = files.first(where: { access($0, F_OK) != 0 && errno == ENOENT }) else {
      return nil
    }
    return "\(missing): no such file or directory"
  }

  /// What to change in a script that was written for keepalived; nil if nothing.
  ///
  /// - Parameter locate: finds the copy of a file that belongs to another host.
  public func dependenceOnKeepalived(locate: (String) -> String = \.self) -> String? {
    texts(locate: locate).lazy.compactMap { text in ScriptText(text).dependenceOnKeepalived }.first
  }

  /// The command line, and the scripts that it executes.
  public func texts(locate: (String) -> String = \.self) -> [String] {
    let files = ScriptCommand(command).executedFiles.filter { $0.hasPrefix("/") }.map(locate)
    let contents = files.compactMap { file in SmallFile.head(file, limit: SmallFile.maxTextSize) }
    let scripts = contents.filter { bytes in !bytes.contains(0) }
    return [command.joined(separator: " ")] + scripts.map { bytes in String(decoding: bytes, as: UTF8.self) }
  }

  /// The root helper asks this before each run: whoever can change what runs would become this user.
  func refusal(for account: Account?) -> String? {
    guard let user else { return nil }
    guard let account else { return "user \(user): this host has no such user" }
    let trust = FileTrust(of: account)
    let script = ScriptCommand(command)
    var (pending, seen) = (script.executedFiles + script.namedFiles.filter(Self.isProgram), Set<String>())
    while let file = pending.popLast() {
      guard seen.insert(file).inserted else { continue }
      for path in Self.candidates(for: file) {
        if let problem = trust.problem(with: path) { return problem }
        pending += ScriptCommand(interpreterLine(of: path)).executedFiles
      }
    }
    return nil
  }

  /// Why the kernel would not execute the program. Only root can find out what another user may do.
  func startProblem(for account: Account?) -> String? {
    let program = command[0]
    let found = Mutex<String?>(nil)
    HostThread(named: "vipd-as-user") {
      let isAccount = account.map { clinux_access_files_as($0.id, $0.group, $0.groups, $0.groups.count) } ?? false
      let problem = fileProblem(program, for: account?.name ?? userName(geteuid()))
      let isKnown = isAccount || account == nil || account?.id == geteuid() || !isDeniedToThisThread(program)
      found.withLock { $0 = isKnown ? problem : nil }
    }?.join()
    return found.withLock { problem in problem.map { "\(program): \($0)" } }
  }

  private static func isProgram(_ path: String) -> Bool {
    var file = stat()
    guard stat(path, &file) == 0, file.st_mode & S_IFMT == S_IFREG else { return false }
    return file.st_mode & 0o111 != 0 || SmallFile.head(path)?.starts(with: "#!".utf8) == true
  }

  private static func matches(of pattern: String) -> [String] {
    var found = glob_t()
    defer { globfree(&found) }
    guard pattern.contains(where: "*?[".contains), glob(pattern, 0, nil, &found) == 0 else { return [] }
    return (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
  }

  /// A name is searched for in one directory after the other.
  private static func candidates(for file: String) -> [String] {
    guard !file.hasPrefix("/") else { return [file] + matches(of: file) }
    let all = TrackerHost.searchPath.split(separator: ":").map { directory in "\(directory)/\(file)" }
    return all.firstIndex { access($0, F_OK) == 0 }.map { Array(all[...$0]) } ?? []
  }
}
