import Configuration
import ConfigurationFiles
import ControlAPI
import Glibc
import HostTools
import ProblemTypes
import SystemPackage
import VRRP

/// Reads passwords and keys that are not in the cluster file, which other users may read. systemd provides credentials
/// as files in a directory that only this service can access (systemd.exec(5), "Credentials").
enum Credentials {
  /// The directory with vipd's credentials; nil if vipd has none.
  static var directory: String? { Terminal.variable("CREDENTIALS_DIRECTORY") }

  /// Lets only vipd and its helper for requests enter the directory. systemd and vipd's image have done that already,
  /// but the one that Docker makes is open, and its secrets are readable by everyone. Needs root.
  ///
  /// - Returns: A warning if the directory stays open.
  static func closeDirectory(for daemon: Privileges.Identity, cluster: ClusterConfiguration) throws(ControlFailure)
    -> Problem?
  {
    guard let directory else { return nil }
    guard allowsScripts(of: daemon, at: directory, others: S_IXOTH, group: S_IXGRP) else { return nil }
    // If vipd and its scripts all run as nobody, no permission can separate them. That has a warning of its own.
    guard daemon.requiresSwitch, daemon.name == "vipd" else { return nil }
    let ownFiles = KeyLocation.paths + cluster.secretFiles(credentials: directory)
    let files = SmallFile.names(in: directory).map { name in "\(directory)/\(name)" }
    let exposed = files.first { file in
      ownFiles.contains(file) && allowsScripts(of: daemon, at: file, others: S_IROTH, group: S_IRGRP)
    }
    guard let exposed else { return nil }
    // Other services may need the directory too.
    let isShared = !files.allSatisfy(ownFiles.contains)
    let requests = try Privileges.identity(HelperKind.requests.name)
    if !isShared, let opened = try? SafeDirectory.open(FilePath(directory)).rawValue {
      defer { close(opened) }
      if fchown(opened, daemon.user, requests.group) == 0, fchmod(opened, 0o550) == 0 { return nil }
    }
    return Problem(
      .exposedSecret, subject: exposed, "\(exposed): check scripts can read this secret",
      advice: "give vipd a directory of its own for its credentials, with no symbolic link in its path, and restart it")
  }

  /// Whether check scripts have a permission on `path`. Scripts have vipd's group, so the mode bit `group` decides if
  /// the file belongs to that group, and the bit `others` decides otherwise.
  private static func allowsScripts(of daemon: Privileges.Identity, at path: String, others: mode_t, group: mode_t)
    -> Bool
  {
    var status = stat()
    guard stat(path, &status) == 0 else { return false }
    let permission = status.st_gid == daemon.group ? group : others
    return status.st_mode & permission != 0
  }

  /// Fills in the passwords and keys that the file only refers to.
  ///
  /// - Throws: The credential that is missing or invalid, and the fix.
  static func fill(_ cluster: inout ClusterConfiguration) throws(LoadFailure) {
    for index in cluster.virtualRouters.indices {
      guard case .credential(let name)? = cluster.virtualRouters[index].password else { continue }
      let router = cluster.virtualRouters[index].name
      cluster.virtualRouters[index].password = .text(try password(named: name, for: router))
    }
    for (id, source) in cluster.signing?.sources ?? [:] {
      cluster.signing?.sources[id] = .text(try key(id, from: source))
    }
  }

  private static func password(named name: String, for router: VirtualRouterName) throws(LoadFailure)
    -> SimplePassword
  {
    let subject = "\(router): password: credential \(name)"
    let bytes = try credential(name, subject)
    do throws(Secret.Flaw) {
      return try Secret.password(in: bytes)
    } catch {
      throw LoadFailure("\(subject): \(error.text)")
    }
  }

  static func key(_ id: Int, from source: SigningEntry.Source) throws(LoadFailure) -> [UInt8] {
    let subject = "signing: key \(id)"
    let text: [UInt8]
    switch source {
    case .text(let given): return given
    case .credential(let name): text = try credential(name, subject)
    case .file(let path):
      text = try read(path, subject, fix: "it must be readable by the user vipd, preferably in /etc/vipd")
    }
    do throws(Secret.Flaw) {
      return try Secret.signingKey(in: text)
    } catch {
      throw LoadFailure("\(subject): \(error.text) (\(SigningEntry.keyCommand))")
    }
  }

  private static func credential(_ name: String, _ subject: String) throws(LoadFailure) -> [UInt8] {
    let fix =
      "add LoadCredential=\(name):PATH to vipd's unit, and restart vipd; \(Problem.restartCondition)"
    guard let directory else {
      throw LoadFailure("\(subject): there are no credentials (\(fix))")
    }
    return try read("\(directory)/\(name)", subject, fix: fix)
  }

  private static func read(_ path: String, _ subject: String, fix: String) throws(LoadFailure) -> [UInt8] {
    guard let bytes = SmallFile.head(path) else {
      let code = errno
      throw LoadFailure(reading: "\(subject): \(path)", code: code, fix: fix)
    }
    return bytes
  }
}
