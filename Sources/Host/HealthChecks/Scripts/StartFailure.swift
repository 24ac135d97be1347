// Explains why a script could not be started. The system's error numbers do not distinguish a missing script from a
// missing interpreter, so this examines the file.

import CLinux
import Configuration
import Glibc
import HostTools
import SystemPackage
import TextOutput

/// Why `program` could not be started, in one sentence that begins with its path. May block: files and the names of
/// users can be on a server.
func startFailure(of program: String, _ error: Errno) -> String {
  let name = program.hidingArguments
  let code: CInt = error.rawValue
  let words = systemError(code)
  switch code {
  case ENOENT, EACCES, ENOTDIR, ENOEXEC, ELOOP, ENAMETOOLONG, EISDIR, ELIBBAD:
    let problem =
      fileProblem(program, for: userName(geteuid())) ?? formatGuess(program) ?? "cannot be executed: \(words)"
    return "\(name): \(problem)"
  case EAGAIN: return "\(name): \(words) (too many processes of \(ownUserName)?)"
  case EMFILE, ENFILE: return "\(name): \(words) (raise LimitNOFILE)"
  case ETXTBSY: return "\(name): \(words) (it is open for writing)"
  default: return "\(name): \(words)"
  }
}

/// `problem`, with a hint if the program does not exist and a missing comma would explain that. May block.
func addingCommaHint(to problem: String, of command: [String]) -> String {
  var file = stat()
  guard let hint = ScriptCommand(command).commaHint, lstat(command[0], &file) != 0, errno != EACCES else {
    return problem
  }
  return "\(problem); \(hint)"
}

/// What is wrong with the file, or nil if that is unknown.
///
/// - Parameter user: the name of the user whose permissions the calling thread has.
func fileProblem(_ program: String, for user: String) -> String? {
  let user = user.hasPrefix("user ") ? user : "user \(user)"
  if let problem = executionProblem(with: program, for: user) { return problem }
  guard let head = SmallFile.head(program) else { return nil }
  if head.isEmpty { return "the file is empty" }
  if head.starts(with: elfMagic) { return nil }
  if head.starts(with: "\u{feff}#!".utf8) {
    return "not a program: an invisible byte order mark is before #! (remove it)"
  }
  guard head.starts(with: Array("#!".utf8)) else {
    return "not a program: its first line is not of the form #!/bin/sh"
  }
  let words = interpreterLine(of: program)
  guard let interpreter = words.first else { return "bad interpreter: no program after #!" }
  if isBrokenByCarriageReturn(words) {
    return "bad interpreter: its first line ends in a carriage return (saved with Windows line endings)"
  }
  return executionProblem(with: interpreter, for: user).map { "bad interpreter \(interpreter): \($0)" }
}

/// Whether the words after `#!` end in a carriage return that is certainly fatal. Perl ignores one after an option.
private func isBrokenByCarriageReturn(_ words: [String]) -> Bool {
  guard words.last?.hasSuffix("\r") == true else { return false }
  if words.count == 1 { return true }
  let isStrictInterpreter = ["/env", "/sh", "/bash"].contains { words[0].hasSuffix($0) }
  return words.count == 2 && isStrictInterpreter
}

private let elfMagic = [0x7F] + Array("ELF".utf8)

/// The likely reason why a binary without a known problem was not executed; nil if the file is not an ELF binary.
private func formatGuess(_ program: String) -> String? {
  guard let head = SmallFile.head(program), head.starts(with: elfMagic) else { return nil }
  return "built for another kind of system (or its loader is missing)"
}

/// The words after `#!`; empty if the file does not begin with that.
func interpreterLine(of path: String) -> [String] {
  guard let head = SmallFile.head(path), head.starts(with: Array("#!".utf8)) else { return [] }
  let line = head.dropFirst("#!".utf8.count).prefix { $0 != UInt8(ascii: "\n") }
  let words = line.split(whereSeparator: " \t".utf8.contains)
  return words.map { word in String(decoding: word, as: UTF8.self) }
}

/// Whether the calling thread lacks the permission to execute the file.
func isDeniedToThisThread(_ path: String) -> Bool { !mayExecute(path) && errno == EACCES }

/// Whether the calling thread may not execute the file, although a user with more privileges might.
func isReservedForOtherUsers(_ path: String) -> Bool {
  var file = stat()
  guard stat(path, &file) == 0 else { return errno == EACCES }
  let isExecutable: Bool = file.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH) != 0
  return isExecutable && ([path] + interpreterLine(of: path).prefix(1)).contains(where: isDeniedToThisThread)
}

/// This process's user, for messages: `user vipd`, or `user 998`.
private let ownUserName: String = {
  let name = userName(geteuid())
  return name.hasPrefix("user ") ? name : "user \(name)"
}()

/// Why this process cannot execute the file at `path`, or nil.
func executionProblem(with path: String, for user: String) -> String? {
  if let problem = directoryProblem(above: path, for: user) { return problem }
  var link = stat()
  guard lstat(path, &link) == 0 else { return systemError(errno) }
  var file = stat()
  guard stat(path, &file) == 0 else {
    let code = errno
    return isKind(link, S_IFLNK) && code == ENOENT ? "a broken symbolic link" : systemError(code)
  }
  if isKind(file, S_IFDIR) { return "is a directory" }
  if !isKind(file, S_IFREG) { return "not a regular file" }
  if clinux_is_mounted_noexec(path) { return "permission denied (on a file system that is mounted noexec)" }
  return mayExecute(path) ? nil : "permission denied (not executable by \(user))"
}

/// Examines the directories above `path`, starting at the root.
func directoryProblem(above path: String, for user: String) -> String? {
  var directory = ""
  for component in path.split(separator: "/").dropLast() {
    directory += "/\(component)"
    var status = stat()
    guard stat(directory, &status) == 0 else {
      let code = errno
      let namesDirectory = code == ENOENT && directory.hidingArguments == directory
      return namesDirectory ? "\(systemError(code)) (there is no \(directory))" : systemError(code)
    }
    if !isKind(status, S_IFDIR) { return "\(directory.hidingArguments) is not a directory" }
    if !mayExecute(directory) { return "permission denied (\(user) may not enter \(directory.hidingArguments))" }
  }
  return nil
}

private func isKind(_ status: stat, _ kind: mode_t) -> Bool { status.st_mode & S_IFMT == kind }

private func mayExecute(_ path: String) -> Bool { faccessat(AT_FDCWD, path, X_OK, AT_EACCESS) == 0 }
