import Configuration
import HostTools
import ProblemTypes
import TextOutput

/// Whether vipd can read the cluster file and the keys, and whether check scripts can read a secret.
struct SecretFindings {
  let context: DoctorContext
  let unit: ServiceUnit

  var findings: [Problem] {
    var configuration = context.configuration
    // Another user's file could name /etc/shadow, and the advice would be to give that to vipd.
    if context.file.trustProblem != nil { configuration.signing = nil }
    let start = StartFindings(configuration: configuration, unit: unit)
    var unreadableFile = start.unreadableFile(at: context.file.path)
    let isInUse = [ClusterFile.standardPath, context.status?.configuration.file].contains(context.file.path)
    if !isInUse { unreadableFile?.severity = .warning }
    return [unreadableFile, missingKey].compactMap(\.self) + start.keys + exposedSecrets
  }

  /// A warning while vipd does not run. A running vipd knows better whether it has a key.
  private var missingKey: Problem? {
    let mayHaveKey = KeyLocation.existingPath != nil || unit.mayProvide(credential: "vipd-key")
    guard context.status == nil, context.configuration.needsKey, !mayHaveKey else { return nil }
    return Problem(
      .noKey, .warning, KeyLocation.standardPath, seen: "there is no cluster key, unless vipd gets it as a credential",
      why: "vipd would use plain VRRP, and could not see the other nodes' health", advice: KeyLocation.advice, fix: [])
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
