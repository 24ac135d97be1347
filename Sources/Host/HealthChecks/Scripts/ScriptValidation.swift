// Whether a script can run, and may run. The helpers, and vipctl's `check`, `doctor`, and `convert`, all ask here, so
// they cannot disagree.

import CLinux
import Configuration
import Glibc
import HostTools
import Synchronization
import TextOutput

/// Examines a script without running it. All functions may block: files and the names of users can be on a server.
public struct ScriptValidation: Sendable {
  private let command: [String]
  private let user: String?

  /// The user of the scripts that name none. Without the package, the host may lack vipd-checks.
  public static var defaultUser: String { Account(named: "vipd-checks") == nil ? "nobody" : "vipd-checks" }

  /// - Parameter user: the user that the cluster file names; nil for a script that runs in the sandbox of vipd-checks.
  public init(_ command: [String], user: String?) {
    self.command = command
    self.user = user
  }

  /// Why the script cannot work on this host; nil if nothing is known against it.
  public var problem: String? {
    let account = account
    if let problem = refusal(for: account, hidesArguments: false) ?? startProblem(for: account) {
      return addingCommaHint(to: problem, of: command)
    }
    guard let program = ScriptCommand(command).programOfShellLine else { return nil }
    return Self.startProblem(of: program, for: account, isStartedByShell: true)
  }

  /// A message about the first argument or tested file whose directory the script may not enter; nil if there is none.
  /// To the script, that file never exists. It examines only scripts without a `user`, and only root can do that.
  public var unreachableFile: String? {
    guard user == nil, let account else { return nil }
    let paths: [String] = ScriptCommand(command).paths + texts().flatMap(FileTests.paths)
    return Self.onOwnThread {
      guard Self.switchThread(to: account) else { return nil }
      var file = stat()
      guard let path = paths.first(where: { stat($0, &file) != 0 && errno == EACCES }) else { return nil }
      let cause: String = directoryProblem(above: path, for: "user \(account.name)") ?? systemError(EACCES)
      return "\(path.hidingArguments): \(cause), so the script cannot see that file"
    }
  }

  /// The remedy for a ``problem`` that root would not have; nil for other problems.
  public var privilegeAdvice: String? {
    // vipd-root would refuse a temporary file.
    guard user == nil, ScriptCommand(command).temporaryArgument == nil else { return nil }
    guard ScriptValidation(command, user: "root").problem == nil else { return nil }
    return "let the user \(Self.defaultUser) read and execute the script, or give it `user` or `root: true`"
  }

  /// Why the script's helper would not obey the cluster file at `path`. vipd-root needs one that only root can change.
  public func problem(withClusterFile path: String) -> String? {
    user == nil || path == ClusterFile.standardInputPath ? nil : FileTrust().problem(with: path)
  }

  /// What to change in a script that was written for keepalived; nil if nothing.
  ///
  /// - Parameter locate: finds the copy of a file that belongs to another host.
  public func dependenceOnKeepalived(isTracker: Bool, locate: (String) -> String = \.self) -> String? {
    texts(locate: locate).lazy.compactMap { text in ScriptText(text).dependenceOnKeepalived(isTracker: isTracker) }
      .first
  }

  /// The command line, the text files that it mentions, and the shell scripts that those mention.
  public func texts(locate: (String) -> String = \.self) -> [String] {
    func read(_ paths: some Sequence<String>) -> [String] {
      let contents = paths.compactMap { path in SmallFile.head(locate(path), limit: SmallFile.maxTextSize) }
      // A file with a zero byte is a binary.
      return contents.filter { !$0.contains(0) }.map { String(decoding: $0, as: UTF8.self) }
    }
    let scripts = read(ScriptCommand(command).mentionedPaths)
    let lines = scripts.filter { $0.hasPrefix("#!") }.flatMap { $0.split(whereSeparator: \.isNewline) }
    let words = lines.flatMap { line in line.prefix { $0 != "#" }.split { $0.isWhitespace || "\"'();&|=".contains($0) }
    }
    let called = words.filter { $0.hasPrefix("/") && $0.hasSuffix(".sh") }.map(String.init)
    return [command.joined(separator: " ")] + scripts + read(called.uniqued.prefix(Self.maxCalledScripts))
  }

  private static let maxCalledScripts: Int = 16

  /// The user and the groups that the script gets; nil if this host has no such user.
  private var account: Account? {
    if let user { return Account(named: user) }
    return Account(named: Self.defaultUser)?.inHelper
  }

  /// Why the script may not run as `account`; nil if it may, or if it names no user.
  ///
  /// The root helper asks this before each run: whoever can change what runs would become this user.
  ///
  /// It examines the program, the interpreter in the program's first line, and each argument that is a path.
  /// That is all: not what a script starts in turn, and not the files in a directory.
  public func refusal(for account: Account?, hidesArguments: Bool = true) -> String? {
    guard let user else { return nil }
    guard let account else { return "user \(user): this host has no such user" }
    let trust = FileTrust(of: account, hidesArguments: hidesArguments)
    // A path that is missing now counts too, because its directory's owner could create it before the script runs.
    let paths = ScriptCommand(command).paths + ScriptCommand(interpreterLine(of: command[0])).paths
    return paths.lazy.map(Self.pathToExamine).compactMap { trust.problem(with: $0) }.first
  }

  /// `path`, or its directory if it is a device or a socket. Everyone may write to /dev/null or to a socket, but that
  /// does not change a file.
  private static func pathToExamine(for path: String) -> String {
    var file = stat()
    let isSpecial = lstat(path, &file) == 0 && [S_IFCHR, S_IFBLK, S_IFSOCK].contains(file.st_mode & S_IFMT)
    // These are links to the descriptors of whichever process asks.
    let isOwnDescriptor = ["/dev/stdin", "/dev/stdout", "/dev/stderr"].contains(path)
    guard isSpecial || isOwnDescriptor, let lastSlash = path.unicodeScalars.lastIndex(of: "/") else { return path }
    return String(path.unicodeScalars[...lastSlash])
  }

  /// Why the program would not start. Only root can find out what another user may do.
  func startProblem(for account: Account?) -> String? {
    Self.startProblem(of: command[0], for: account, isStartedByShell: false)
  }

  private static func startProblem(of program: String, for account: Account?, isStartedByShell: Bool) -> String? {
    let problem = onOwnThread { examine(program, switchingThreadTo: account, isStartedByShell: isStartedByShell) }
    return problem.map { "\(program.hidingArguments): \($0)" }
  }

  /// Runs an examination that calls ``switchThread(to:)``, on a thread that is not used for anything else.
  private static func onOwnThread(_ examination: @escaping @Sendable () -> String?) -> String? {
    let found = Mutex<String?>(nil)
    let thread = HostThread(named: "vipd-as-user") {
      let problem = examination()
      found.withLock { $0 = problem }
    }
    thread?.join()
    return found.withLock { $0 }
  }

  /// Gives the calling thread the account's permissions for files, and returns whether it has them.
  private static func switchThread(to account: Account) -> Bool {
    clinux_access_files_as(account.id, account.group, account.groups, account.groups.count) || account.id == geteuid()
  }

  private static func examine(_ program: String, switchingThreadTo account: Account?, isStartedByShell: Bool) -> String?
  {
    // This comes first, because the account may be unable to read the file.
    let interpreter = interpreterLine(of: program).first
    if let account {
      let hasPermissionsOfAccount = switchThread(to: account)
      let isDenied = [program, interpreter].compactMap(\.self).contains(where: isDeniedToThisThread)
      // This thread could not take on the account's permissions, so a denial says nothing about the account.
      if isDenied, !hasPermissionsOfAccount { return nil }
    }
    let user = account?.name ?? Account.ownName
    // A shell runs a file without #! itself.
    if isStartedByShell, interpreter == nil { return executionProblem(with: program, for: "user \(user)") }
    if let problem = fileProblem(program, for: user) { return problem }
    let isUnreadableScript = interpreter != nil && SmallFile.head(program) == nil && errno == EACCES
    return isUnreadableScript ? "permission denied (not readable by user \(user))" : nil
  }
}
