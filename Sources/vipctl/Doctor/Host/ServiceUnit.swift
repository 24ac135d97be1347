import Configuration
import Glibc
import HealthChecks
import HostTools

/// vipd's systemd unit with its drop-ins, which decide what the next vipd can read. systemd.exec(5)
struct ServiceUnit {
  /// Empty on a host without the unit, where vipd starts as root.
  private let settings: [(key: Substring, value: String)]
  /// False if systemctl has failed. Without root, it stops at a drop-in that only root can read.
  let isComplete: Bool

  /// Reads the unit's files. `systemctl show` does not print credentials, and `busctl` needs a D-Bus daemon, which a
  /// host may lack.
  init() async {
    let result = await Programs.run("systemctl", ["cat", "vipd.service"])
    self.init(text: result?.output ?? "", isComplete: result?.isSuccess == true)
  }

  init(text: String, isComplete: Bool) {
    self.isComplete = isComplete
    let lines = text.replacing("\\\n", with: " ").split(separator: "\n")
    settings = lines.compactMap { $0.wholeMatch(of: unitSetting) }.map { ($0.1, String($0.2)) }
  }

  /// Whether vipd starts as the user vipd, and cannot override the permissions of files.
  var startsAsVipd: Bool {
    let isPrivileged = runsAsRoot("ExecStart") || values(of: "AmbientCapabilities").joined().contains("CAP_DAC_")
    return values(of: "User").last == "vipd" && !isPrivileged
  }

  /// Whether root sends this file to vipd and its helpers, so that they need no permission for it.
  func receives(file path: String) -> Bool {
    let hasSocket: Bool = words(of: "Wants").contains("vipd-file.socket")
    var directory = stat()
    guard hasSocket, path == ClusterFile.standardPath, stat("/etc/vipd", &directory) == 0 else { return false }
    // vipd still looks for the key there.
    let mayEnter: Bool = directory.st_mode & (directory.st_gid == groupNumber("vipd") ? S_IXGRP : S_IXOTH) != 0
    return mayEnter && FileTrust().problem(with: path) == nil
  }

  /// The groups that the unit gives to vipd.
  var groups: [UInt32] { words(of: "Group", "SupplementaryGroups").compactMap { groupNumber($0) ?? UInt32($0) } }

  /// The argument of one of vipd's options; nil if the unit does not pass the option.
  func argument(of names: String...) -> String? {
    words(of: "ExecStart").drop { !names.contains($0) }.dropFirst().first
  }

  /// Whether a drop-in may create, replace, or bypass a file at the start. A missing file or a wrong owner then
  /// proves nothing.
  func mayProvide(file path: String) -> Bool {
    // Only a command that runs as root can write to /etc.
    let mayWrite = path.hasPrefix("/etc/") ? runsAsRoot("ExecStartPre") : !values(of: "ExecStartPre").isEmpty
    return mayWrite || mayBypass(file: path)
  }

  /// Whether systemd, or a command of the unit, may create the directory of a file at the start.
  func mayCreateDirectory(for path: String) -> Bool {
    let provided: [String] =
      words(of: "RuntimeDirectory").map { "/run/\($0)/" } + words(of: "StateDirectory").map { "/var/lib/\($0)/" }
    return mayProvide(file: path) || provided.contains(where: path.hasPrefix)
  }

  /// Whether vipd may never read the file on disk, because of a mount or another cluster file.
  func mayBypass(file path: String) -> Bool {
    let mounts = words(of: "BindPaths", "BindReadOnlyPaths").flatMap { $0.trimmingPrefix("-").split(separator: ":") }
    // With another cluster file, vipd may need none of the keys that the usual one names.
    let clusterFile = argument(of: "--config", "-c") ?? ClusterFile.standardPath
    let mayBeUnused =
      clusterFile != ClusterFile.standardPath && ![clusterFile, KeyLocation.standardPath].contains(path)
    return mounts.contains(where: path.hasPrefix) || mayBeUnused
  }

  /// Whether vipd may get this credential. An entry provides names that begin like it. If `bySpecifier`, `%p` is any text.
  func mayProvide(credential name: String, bySpecifier: Bool = true) -> Bool {
    let keys = ["LoadCredential", "LoadCredentialEncrypted", "SetCredential", "SetCredentialEncrypted"]
    let entries = keys.flatMap(values) + values(of: "ImportCredential")
    let hasOwnDirectory = values(of: "Environment").joined().contains("CREDENTIALS_DIRECTORY")
    let specifier = bySpecifier ? "*" : "%"
    let patterns = entries.map { entry in entry.prefix { $0 != ":" }.replacing(/%./, with: specifier) + "*" }
    return hasOwnDirectory || patterns.contains { fnmatch(String($0), name, 0) == 0 }
  }

  /// The file from which systemd, as root, loads this credential; nil if that is not known.
  func source(ofCredential name: String) -> String? {
    if values(of: "SetCredential").contains(where: { $0.hasPrefix("\(name):") }) { return nil }
    let entry = values(of: "LoadCredential").last { $0.hasPrefix("\(name):/") && !$0.contains("%") }
    return entry.map { String($0.trimmingPrefix("\(name):")) }
  }

  /// The directory around a file, such as /home, that the unit's sandbox hides; nil if vipd can see the file.
  func directory(hiding path: String) -> String? {
    guard values(of: "ProtectHome").last == "yes", values(of: "PrivateTmp").last == "yes" else { return nil }
    let file: String = path.resolvingLinks
    let hidden: [String] = ["/home", "/root", "/run/user"] + ScriptCommand.temporaryDirectories
    return hidden.first { directory in file.hasPrefix(directory + "/") }
  }

  private func runsAsRoot(_ key: String) -> Bool { values(of: key).contains { $0.starts(with: #/[-@:]*[+!]/#) } }

  private func words(of keys: String...) -> [String] {
    keys.flatMap(values).joined(separator: " ").split { " =\"'".contains($0) }.map(String.init)
  }

  /// The values of a key, in their order. An empty one discards those before it.
  private func values(of key: String) -> [String] {
    let all = settings.filter { $0.key == key }.map(\.value)
    return Array(all.split(separator: "", omittingEmptySubsequences: false).last ?? [])
  }
}

private nonisolated(unsafe) let unitSetting: Regex<(Substring, Substring, Substring)> = #/\s*(\w+)\s*=\s*(.*?)\s*/#
