import Configuration
import Convert
import Doctor
import Glibc
import HealthChecks
import HostTools
import Synchronization
import TextOutput

/// Reads the scripts and included files that a keepalived.conf names, for `vipctl convert`. The module Convert is pure,
/// and cannot do that itself.
final class ConversionFiles: Sendable {
  /// Where keepalived looks for its file, if it is from a package, and if it is built from source.
  private let ownDirectories = ["/etc/keepalived/", "/usr/local/etc/keepalived/"]
  /// Each file or directory that an `include` needs, but that cannot be found or read in full, as `PATH: CAUSE`.
  let includeFailures = Mutex<[String]>([])
  /// For each included file, the main file that included it first. Both paths are without links.
  private let mainFiles: Mutex<[String: String]> = Mutex([:])

  // MARK: Scripts

  /// Inspects scripts that are at their path on this host, or of which a copy is beside the keepalived.conf.
  var inspector: ScriptInspector {
    let budget = ExaminationBudget()
    return ScriptInspector(hasDefaultUser: Account(named: "keepalived_script") != nil, isOwn: isOwn) { script in
      if let result = budget.run(on: script.command, { self.inspect(script) }) { return result }
      let warning = "\(script.command[0]) was not examined: \(ExaminationBudget.causeOfSkip)"
      return ScriptInspector.Result(warnings: [warning], texts: [script.command.joined(separator: " ")])
    }
  }

  private func inspect(_ script: ScriptInspector.Script) -> ScriptInspector.Result {
    func locate(_ path: String) -> String { localPath(of: path, in: script) }
    let command = script.command
    let program = command[0]
    let validation = ScriptValidation(command, user: script.user)
    let paths = ScriptCommand(command).mentionedPaths
    // This host's users and permissions count only if the scripts are installed here. The first of `texts()` is the
    // command line, so a second text means that a script was found.
    let isOnThisHost = paths.allSatisfy(fileExists) && validation.texts().count > 1 && !isUnknownUser(script.user)
    var problem: String?
    if isOnThisHost {
      problem = validation.problem
    } else if lacksInterpreterLine(locate(program)) {
      problem = "\(program): its first line is not of the form #!/bin/sh"
    }

    var warnings = paths.map(locate).compactMap(warningIfUnreadable)
    if let problem { warnings.append("vipd would not run it: \(problem)") }
    if let dependence = validation.dependenceOnKeepalived(isTracker: script.isTracker, locate: locate) {
      warnings.append("\(paths.last ?? program): \(dependence)")
    }
    return ScriptInspector.Result(warnings: warnings, texts: validation.texts(locate: locate))
  }

  /// The path of a script's copy; `path` itself if there is no copy, or if the configuration is this host's own.
  ///
  /// As for includes, /etc/keepalived means the directory of the main file.
  private func localPath(of path: String, in script: ScriptInspector.Script) -> String {
    if isOwn(script.mainFile) { return path }
    let base = script.mainFile.directoryPrefix ?? ""
    let name = path.baseName
    let relativePath = partBelowKeepalivedDirectory(of: path)
    var copies = [base + (relativePath ?? path), base + name]
    if relativePath == nil { copies.append((script.file.directoryPrefix ?? "") + name) }
    let hiddenCopy = copies.first { !fileExists($0) && errno == EACCES }
    return copies.first(where: fileExists) ?? hiddenCopy ?? path
  }

  /// Nil if the file can be read, is missing, or is no regular file.
  private func warningIfUnreadable(_ path: String) -> String? {
    guard SmallFile.head(path) == nil else { return nil }
    let code = errno
    if [ENOENT, ENOTDIR, EISDIR, EINVAL].contains(code) { return nil }
    return "\(path) was not examined: \(systemError(code)) (if it is a script, convert again with a readable copy)"
  }

  private func isUnknownUser(_ user: String?) -> Bool {
    guard let user else { return false }
    return Account(named: user) == nil
  }

  private func lacksInterpreterLine(_ path: String) -> Bool {
    guard let head = SmallFile.head(path) else { return false }
    let isBinary = head.contains(0)
    return !isBinary && !head.starts(with: "#!".utf8)
  }

  // MARK: Main files and included files

  /// A host's keepalived.conf. It may come from the shell's pipe, but a named pipe might never get a writer.
  func mainFile(at path: String) throws -> KeepalivedSource {
    var status = stat()
    let isNamedPipe = stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFIFO && !isRedirection(path)
    guard !isNamedPipe else { throw CommandFailure("\(path): a named pipe (pass a file, or /dev/stdin)") }
    let limit = SizeLimits.keepalivedBytes
    guard let text = SmallFile.text(path, limit: limit) else { throw CommandFailure("\(path): \(systemError(errno))") }
    guard text.utf8.count <= limit else { throw CommandFailure("\(path): larger than \(limit >> 20) MiB") }
    if let problem = escape(of: path, fromCopyOf: path) { throw CommandFailure("\(path): \(problem)") }
    return KeepalivedSource(file: path, text: text)
  }

  private func isRedirection(_ path: String) -> Bool { ["/dev/", "/proc/"].contains(where: path.hasPrefix) }

  /// The files that an `include` in `file` names.
  ///
  /// A relative pattern starts in the directory of `file`. An absolute one means what it says for this host's own
  /// configuration. For any other, /etc/keepalived means the main file's directory, and other directories are refused.
  func includes(_ pattern: String, of file: String, main: String) -> [KeepalivedSource] {
    let found = unverifiedIncludes(pattern, of: file, main: main)
    let realMain = main.resolvingLinks
    for path in found.map(\.file) {
      let firstMain = mainFiles.withLock { files in
        let first = files[path.resolvingLinks] ?? realMain
        files[path.resolvingLinks] = first
        return first
      }
      if let problem = escape(of: path, fromCopyOf: main) {
        recordFailure(of: path, problem)
      } else if firstMain != realMain {
        let cure = "copy each host's /etc/keepalived into a directory of its own"
        recordFailure(of: path, "both \(firstMain) and \(realMain) include it, but each host has its own (\(cure))")
      }
    }
    return found
  }

  /// What is wrong if a path leads out of the copy of a host's directory, and so to a file of this host.
  private func escape(of path: String, fromCopyOf main: String) -> String? {
    // A pipe or a redirection, such as /dev/stdin, is in no copy.
    guard !isOwn(main), !isRedirection(path), let target = path.realPath
    else { return nil }
    let copy = resolvedDirectory(of: main).split(separator: "/")
    guard !target.split(separator: "/").starts(with: copy) else { return nil }
    return "it leads to \(target), outside the copy of its host's directory "
      + "(put the host's file into that copy, in place of the link or under a path without `..`)"
  }

  private func unverifiedIncludes(_ pattern: String, of file: String, main: String) -> [KeepalivedSource] {
    let isRelative = !pattern.hasPrefix("/")
    if isOwn(main) { return files(matching: isRelative ? escapedDirectory(of: file) + pattern : pattern) }
    if isRelative { return copies(matching: pattern, beside: file, for: pattern) }
    let base = resolvedDirectory(of: main) + "/"
    let isOwnSubdirectory = ownDirectories.contains(where: base.hasPrefix) && pattern.hasPrefix(base)
    if isOwnSubdirectory { return files(matching: pattern) }

    guard pattern.hasPrefix("/etc/keepalived/") else {
      let cure = "copy those files into a subdirectory beside \(file), and make the include relative"
      recordFailure(of: pattern, "it is outside /etc/keepalived, so the place of its copy is unknown (\(cure))")
      return []
    }
    return copies(matching: String(pattern.trimmingPrefix("/etc/keepalived/")), beside: main, for: pattern)
  }

  /// The files that match a relative pattern in a copy. A missing directory there may not have been copied.
  private func copies(matching pattern: String, beside file: String, for include: String) -> [KeepalivedSource] {
    guard let alternatives = Self.expandingBraces(in: pattern) else {
      recordFailure(of: include, "its braces have more than \(Self.maxAlternatives) alternatives")
      return []
    }
    // The directory ends before the first wildcard.
    for subdirectory in alternatives.map({ $0.replacing(fromFirstWildcard, with: "").directoryPrefix ?? "" }).uniqued
    where paths(matching: escapedDirectory(of: file) + subdirectory).isEmpty {
      let cure = "copy it from the host for `include \(include)`; if the host has none, an empty one will do"
      recordFailure(of: (file.directoryPrefix ?? "") + subdirectory, "no such directory (\(cure))")
    }
    return files(matching: escapedDirectory(of: file) + pattern)
  }

  private static let maxAlternatives: Int = 256

  /// The patterns that a pattern with braces stands for; nil if they are too many.
  private static func expandingBraces(in pattern: String) -> [String]? {
    var pending: [String] = [pattern]
    var expanded: [String] = []
    while let next = pending.popLast() {
      guard pending.count + expanded.count < maxAlternatives else { return nil }
      guard let braces = next.firstMatch(of: /\{([^{}]*)\}/) else {
        expanded.append(next)
        continue
      }
      let words: [Substring] = braces.1.split(separator: ",", omittingEmptySubsequences: false)
      pending += words.reversed().map { "\(next[..<braces.range.lowerBound])\($0)\(next[braces.range.upperBound...])" }
    }
    return expanded
  }

  /// Whether a main file is this host's own. A subdirectory may hold the copy of another host's files.
  @Sendable private func isOwn(_ main: String) -> Bool {
    ownDirectories.map(resolvedDirectory).contains(resolvedDirectory(of: main))
  }

  private func resolvedDirectory(of file: String) -> String {
    (file.directoryPrefix ?? ".").resolvingLinks
  }

  /// What follows /etc/keepalived/ in a script's path, under any prefix of an installation; nil if the path is elsewhere.
  private func partBelowKeepalivedDirectory(of path: String) -> String? {
    path.firstRange(of: "/etc/keepalived/").map { String(path[$0.upperBound...]) }
  }

  private func escapedDirectory(of file: String) -> String {
    (file.directoryPrefix ?? "./").map { #"\*?[{}"#.contains($0) ? "\\\($0)" : "\($0)" }.joined()
  }

  private func files(matching pattern: String) -> [KeepalivedSource] {
    recordClosedDirectories(in: pattern)
    var size = 0
    return paths(matching: pattern).compactMap { path in
      // With either excess, the conversion is refused, so the other files need not be read.
      let failureCount = includeFailures.withLock { $0.count }
      guard size <= SizeLimits.keepalivedBytes, failureCount < SizeLimits.diagnostics else { return nil }
      guard let bytes = SmallFile.head(path, limit: SmallFile.maxTextSize + 1) else {
        let code = errno
        let isMatchedDirectory = code == EISDIR && path != pattern
        if !isMatchedDirectory { recordFailure(of: path, code == EINVAL ? "not a regular file" : systemError(code)) }
        return nil
      }
      guard bytes.count <= SmallFile.maxTextSize else {
        recordFailure(of: path, "larger than 1 MiB")
        return nil
      }
      size += bytes.count
      var status = stat()
      if stat(path, &status) == 0, status.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH) != 0 {
        let cure = "leave it out of the copy; if it is not executable on its host, run `chmod a-x` on the copy"
        recordFailure(of: path, "keepalived skips an executable file (\(cure))")
      }
      return KeepalivedSource(file: path, text: String(decoding: bytes, as: UTF8.self))
    }
  }

  /// Records each directory on a pattern's way that cannot be entered or listed. glob(3) treats it like an empty one.
  private func recordClosedDirectories(in pattern: String) {
    for slash in pattern.indices where pattern[slash] == "/" {
      let parent = pattern[..<slash]
      let child = pattern[slash...].dropFirst().prefix { $0 != "/" }
      let mustBeListed = child.contains { "*?[".contains($0) }
      // In `{a/x,b/y}`, the parent `{a` needs its closing brace.
      let endsInBraces = parent.last { "{}".contains($0) } == "{"
      for path in paths(matching: parent + (endsInBraces ? "}" : "")) {
        let isClosed = access(path + "/", mustBeListed ? R_OK | X_OK : X_OK) != 0 && errno != ENOTDIR
        if isClosed { recordFailure(of: path, systemError(errno)) }
      }
    }
  }

  private func recordFailure(of path: String, _ cause: String) {
    includeFailures.withLock { $0.append("\(path): \(cause)") }
  }

  // MARK: Paths

  private func fileExists(_ path: String) -> Bool { access(path, F_OK) == 0 }
}

private nonisolated(unsafe) let fromFirstWildcard: Regex<Substring> = #/[*?\[].*/#
