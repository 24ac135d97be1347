// Programs that run on this host, as /proc shows them.

import CLinux
import Glibc

package struct RunningProgram: Sendable {
  /// Where the program was started from. After a package upgrade, the new version is there.
  package var path: String
  /// Without the program's name.
  package var arguments: [String]
  /// As it was started: `NAME=value`.
  package var environment: [String]
  package var directory: String
  package var user: uid_t
  package var group: gid_t
  package var groups: [gid_t]

  /// The program that listens on a Unix socket.
  ///
  /// - Returns: Nil, with `errno`, if there is none, or only root may see it.
  package init?(listeningOn socketPath: String) {
    guard let address = RawSocketAddress(path: socketPath) else { return nil }
    let client = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    defer { close(client) }
    guard address.withPointer({ connect(client, $0, $1) }) == 0 else { return nil }
    // The kernel says it, so another program cannot name the process.
    let process = "/proc/\(clinux_peer_process(client))"
    guard let path = Self.path(process), let directory = Self.target(of: process + "/cwd"),
      let words = SmallFile.text(process + "/cmdline"), let variables = SmallFile.text(process + "/environ"),
      let status = SmallFile.text(process + "/status")
    else { return nil }
    func numbers(_ key: String) -> [UInt32] {
      let line = status.split(separator: "\n").first { $0.hasPrefix(key + ":") }
      return (line ?? "").split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) }
    }
    // The second number is the effective one. proc_pid_status(5)
    guard let user = numbers("Uid").dropFirst().first, let group = numbers("Gid").dropFirst().first else { return nil }
    (self.path, self.directory, self.user, self.group, groups) = (path, directory, user, group, numbers("Groups"))
    arguments = words.split(separator: "\0", omittingEmptySubsequences: false).dropFirst().dropLast().map(String.init)
    environment = variables.split(separator: "\0").filter { $0.contains("=") }.map(String.init)
  }

  /// Not `exe`, if possible: that link follows a file that was renamed.
  ///
  /// - Parameter process: its directory: `/proc/self`, for example.
  package static func path(_ process: String) -> String? {
    let name = SmallFile.text(process + "/cmdline")?.prefix { $0 != "\0" } ?? ""
    if name.hasPrefix("/") { return String(name) }
    let link = target(of: process + "/exe")
    return link.map { $0.hasSuffix(" (deleted)") ? String($0.dropLast(" (deleted)".count)) : $0 }
  }

  private static func target(of link: String) -> String? {
    var target = [CChar](repeating: 0, count: Int(PATH_MAX))
    let length = readlink(link, &target, target.count)
    return length > 0 ? String(decoding: target[..<length].map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self) : nil
  }
}
