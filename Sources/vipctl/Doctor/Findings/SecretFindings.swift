import Configuration
import Glibc
import HostTools
import Peers
import ProblemTypes
import TextOutput

/// Whether vipd can read the cluster file and the cluster key, and whether check scripts can read a secret.
struct SecretFindings {
  let context: DoctorContext

  var findings: [Problem] { [unreadableFile, keyBeforeStart, damagedKey].compactMap(\.self) + exposedSecrets }

  private var keyPath: String? { KeyLocation.paths.first { access($0, F_OK) == 0 } }

  private var unreadableFile: Problem? {
    let path = context.file.path
    guard access(path, F_OK) == 0, canRead(path, as: "vipd") == false else { return nil }
    let isInUse = [ClusterFile.standardPath, context.status?.configuration?.file].contains(path)
    return Problem(
      .clusterFile, isInUse ? .error : .warning, path, seen: "the user vipd cannot read it",
      why: "vipd's unit would not start with this file, and a reload would fail",
      advice: "\(ClusterFile.repair(path)), in a directory that the group vipd may enter", fix: [])
  }

  private var damagedKey: Problem? {
    guard let path = keyPath, let bytes = SmallFile.head(path) else { return nil }
    do throws(ClusterKeys.InvalidText) {
      _ = try ClusterKeys(text: String(decoding: bytes, as: UTF8.self))
      return nil
    } catch {
      return Problem(
        .noKey, .error, path, seen: error.description, why: "vipd can neither reload nor start with this key file",
        advice: "copy it from another node", fix: [])
    }
  }

  /// A missing or unreadable key, while vipd does not run. A running vipd knows better, because it may have the key as
  /// a credential.
  private var keyBeforeStart: Problem? {
    guard context.status == nil, context.configuration.needsKey else { return nil }
    guard let path = keyPath else {
      return Problem(
        .noKey, .warning, KeyLocation.standardPath,
        seen: "there is no cluster key, unless vipd gets it as a credential",
        why: "vipd would use plain VRRP, and could not see the other nodes' health", advice: KeyLocation.advice, fix: []
      )
    }
    guard canRead(path, as: "vipd") == false else { return nil }
    return Problem(
      .noKey, .error, path, seen: "the user vipd cannot read the cluster key", why: "vipd's unit would not start",
      advice: KeyLocation.repair(path), fix: [])
  }

  private var exposedSecrets: [Problem] {
    let credentials = Terminal.variable("CREDENTIALS_DIRECTORY") ?? "/run/credentials/vipd.service"
    let tokens = context.configuration.tokenFiles(credentials: credentials)
    let secrets = KeyLocation.paths + context.configuration.secretFiles(credentials: credentials)
    return secrets.uniqued.filter { canRead($0, as: "vipd-checks") == true }.map { path in
      Problem(
        .exposedSecret, .warning, path, seen: "the user vipd-checks may read this secret",
        why: "each check script runs as that user",
        advice: "give it the mode 600, and the owner \(tokens.contains(path) ? "vipd-requests" : "vipd")",
        fix: [])
    }
  }
}
