// Finds out whether a keepalived on this host has a virtual address. keepalived 2.2 does not mark its addresses in the
// kernel, so only its configuration shows that. A keepalived that only balances load has none.

import Glibc
import NetworkTypes

/// The configuration files of keepalived on this host.
public enum KeepalivedFiles {
  /// The file that keepalived reads unless its command line names another one.
  public static let standard = "/etc/keepalived/keepalived.conf"
  /// The limit on the number of files that are read, because a file may include itself.
  private static let maxFiles = 64

  /// The addresses in the `virtual_ipaddress` blocks of these files and of those that they include, each with the path
  /// of its file. Files that cannot be read are skipped.
  public static func virtualAddresses(in paths: [String]) -> [IPAddress: String] {
    var addresses: [IPAddress: String] = [:]
    var pending = paths
    for _ in 0..<maxFiles {
      guard let path = pending.popLast() else { break }
      let bytes = SmallFile.head(path, limit: SmallFile.maxTextSize) ?? []
      let words = words(in: String(decoding: bytes, as: UTF8.self))
      for address in virtualAddresses(among: words) { addresses[address] = path }
      for (word, pattern) in zip(words, words.dropFirst()) where word == "include" {
        pending += files(matching: pattern, beside: path)
      }
    }
    return addresses
  }

  /// The paths of the files that running keepalived processes were started with; empty if keepalived does not run.
  public static var ofRunningProcesses: [String] {
    var files = Set(SmallFile.names(in: "/proc").compactMap(file(ofProcess:)))
    // vipd's unit hides the processes of other users.
    if files.isEmpty, access("/sys/fs/cgroup/system.slice/keepalived.service", F_OK) == 0 { files = [standard] }
    return Array(files)
  }

  /// The configuration file of the process with this ID; nil unless it is a keepalived that root has started.
  private static func file(ofProcess process: String) -> String? {
    guard SmallFile.text("/proc/\(process)/comm") == "keepalived\n" else { return nil }
    // Any user can give a process that name, and would choose which files are read.
    let isStartedByRoot = SmallFile.text("/proc/\(process)/status")?.contains("\nUid:\t0\t") == true
    guard isStartedByRoot else { return nil }
    let arguments = (SmallFile.text("/proc/\(process)/cmdline") ?? "").split { $0 == "\0" || $0 == "=" }
    // A zombie process has no command line.
    guard !arguments.isEmpty else { return nil }
    let option = arguments.drop { $0 != "-f" && $0 != "--use-file" }
    return option.dropFirst().first.map(String.init) ?? standard
  }

  /// The words of a file without its comments. `}` is a word, and `{` is dropped.
  private static func words(in text: String) -> [Substring] {
    text.split(whereSeparator: \.isNewline).flatMap { line in
      let code = line.prefix { $0 != "#" && $0 != "!" }
      return code.replacing("}", with: " } ").split { $0.isWhitespace || $0 == "{" }
    }
  }

  private static func virtualAddresses(among words: [Substring]) -> [IPAddress] {
    words.split(separator: "}").flatMap { block in
      let entries = block.drop { !$0.hasPrefix("virtual_ipaddress") }
      return entries.compactMap { word in IPAddress(word.prefix { $0 != "/" }) }
    }
  }

  /// The files of an `include`. A relative pattern starts in the directory of the including file, `path`.
  private static func files(matching pattern: Substring, beside path: String) -> [String] {
    let directory = path.lastIndex(of: "/").map { path[...$0] } ?? ""
    var found = glob_t()
    defer { globfree(&found) }
    let fullPattern = pattern.hasPrefix("/") ? pattern : directory + pattern
    guard glob(String(fullPattern), 0, nil, &found) == 0 else { return [] }
    let matches = (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0] }
    return matches.map { String(cString: $0) }
  }
}
