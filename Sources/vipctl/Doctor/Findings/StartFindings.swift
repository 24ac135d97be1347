import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import ProblemTypes
import TextOutput

/// What would make the next start of vipd fail. `vipctl check` and the doctor both ask here.
public struct StartFindings {
  private static let directoryAdvice = ", in a directory that the group vipd may enter"

  let configuration: ClusterConfiguration
  let unit: ServiceUnit

  /// What `vipctl check` reports for the installed file: errors if a restart would fail, and warnings if this node
  /// would not do its work.
  public static func all(for configuration: ClusterConfiguration, on interfaces: [HostInterface]) async -> [Problem] {
    let start = StartFindings(configuration: configuration, unit: await ServiceUnit())
    let named = configuration.nodes.first { $0.name.rawValue == start.unit.argument(of: "--node", "-n") }
    do {
      let node = try named ?? configuration.node(holding: Set(interfaces.flatMap(\.addresses).map(\.ip)))
      let file = DoctorContext.File(path: ClusterFile.standardPath, digest: "")
      let context = DoctorContext(configuration: configuration, file: file, node: node, interfaces: interfaces)
      let missing = HostFindings.missingInterfaces(of: context, severity: .warning)
      return start.errors(on: [node]) + missing + CheckFindings(context: context).namesOfVirtualAddresses
    } catch {
      return start.errors(on: configuration.nodes) + [Problem(.clusterFile, "\(error)")]
    }
  }

  private func errors(on nodes: [ClusterConfiguration.NodeEntry]) -> [Problem] {
    let path = ClusterFile.standardPath
    let helpers = HelperAccess(configuration, on: nodes)
    let denied: Problem? = unit.receives(file: path) ? nil : unreadableFile(at: path) ?? helpers.unreadableFile
    let unreadable = unit.startsAsVipd ? hidden(path) ?? denied : nil
    return [unreadable ?? helpers.untrustedFile, socketDirectory].compactMap(\.self) + keys
  }

  /// An error if vipd could not create the directory of its control socket.
  private var socketDirectory: Problem? {
    let socket: String = configuration.control.socket
    guard unit.argument(of: "--control") == nil, !unit.mayCreateDirectory(for: socket),
      let obstacle = configuration.control.obstacleToSocket
    else { return nil }
    return failure(.clusterFile, socket, seen: obstacle, advice: configuration.control.socketAdvice)
  }

  /// An error if the user vipd cannot read a cluster file. A vipd that starts as root needs that only for a reload.
  func unreadableFile(at path: String) -> Problem? {
    guard !unit.receives(file: path) else { return nil }
    let repair =
      path == ClusterFile.standardPath ? HelperAccess.repair : ClusterFile.repair(path) + Self.directoryAdvice
    var problem = denied(path, .clusterFile, repair: repair)
    if !unit.startsAsVipd { problem?.consequence = "a reload would fail" }
    return problem
  }

  /// An error for each key or credential that is missing, damaged, or out of reach. The cluster key is optional.
  var keys: [Problem] {
    let signingPaths = Set(configuration.signing?.files ?? []).sorted()
    let signingKeys = signingPaths.map { path in examineKey(at: path, parse: Secret.signingKey) }
    return ([clusterKey] + signingKeys + configuration.credentialNames.map(examineCredential)).compactMap(\.self)
  }

  private var clusterKey: Problem? {
    // An entry with a specifier may mean another credential, so the usual file must still have a valid key.
    let isListed = unit.mayProvide(credential: "vipd-key", bySpecifier: false)
    guard let path = isListed ? unit.source(ofCredential: "vipd-key") : KeyLocation.existingPath else { return nil }
    let mayBeCredential = unit.mayProvide(credential: "vipd-key")
    return examineKey(at: path, .noKey, isCredential: mayBeCredential, parse: Secret.clusterKeys)
  }

  private func examineCredential(_ name: String) -> Problem? {
    if let path = unit.source(ofCredential: name) {
      let isSigningKey = configuration.signing?.sources.values.contains(.credential(name)) == true
      if isSigningKey { return examineKey(at: path, isCredential: true, parse: Secret.signingKey) }
      return examineKey(at: path, isCredential: true, parse: Secret.password)
    }
    guard unit.startsAsVipd, unit.isComplete, !unit.mayProvide(credential: name) else { return nil }
    return failure(
      .clusterFile, name, seen: "vipd's unit lacks this credential", advice: "add LoadCredential=\(name):PATH")
  }

  /// - Parameter parse: how vipd reads the file's content.
  private func examineKey<Value>(
    at path: String, _ kind: Problem.Kind = .clusterFile, isCredential: Bool = false,
    parse: ([UInt8]) throws(Secret.Flaw) -> Value
  ) -> Problem? {
    // Damage counts despite an `ExecStartPre`: a command that provides the key has left a valid one.
    guard !unit.mayBypass(file: path) else { return nil }
    let restore =
      "replace it with a copy from another node" + (isCredential ? "" : ", and run \(KeyLocation.repair(path))")
    guard let bytes = SmallFile.head(path) else {
      let code = errno
      // vipd may have a permission that the caller lacks. A credential may also come from a socket.
      let mayBeSocket = isCredential && code == EINVAL
      if code == EACCES || mayBeSocket || unit.mayProvide(file: path) { return nil }
      return failure(kind, path, seen: "cannot read the key: \(systemError(code))", advice: restore)
    }
    do throws(Secret.Flaw) {
      _ = try parse(bytes)
    } catch {
      return failure(kind, path, seen: error.text, advice: error.adviceForHost ?? restore)
    }
    guard unit.startsAsVipd, !isCredential else { return nil }
    return hidden(path) ?? denied(path, kind, repair: KeyLocation.repair(path) + Self.directoryAdvice)
  }

  private func hidden(_ path: String) -> Problem? {
    guard !unit.mayProvide(file: path), let directory = unit.directory(hiding: path) else { return nil }
    return failure(
      .clusterFile, path, seen: "vipd's unit cannot see \(directory)", advice: "keep the file itself in /etc/vipd")
  }

  private func denied(_ path: String, _ kind: Problem.Kind, repair: String) -> Problem? {
    guard access(path, F_OK) == 0, !unit.mayProvide(file: path) else { return nil }
    guard canRead(path, as: "vipd", adding: unit.groups) == false else { return nil }
    return failure(kind, path, seen: "the user vipd cannot read it", advice: repair)
  }

  private func failure(_ kind: Problem.Kind, _ subject: String, seen: String, advice: String) -> Problem {
    Problem(kind, .error, subject, seen: seen, why: "vipd would not start", advice: advice, fix: [])
  }
}
