// Reads and checks the cluster file, its credentials, and the cluster key. That may block.

import Configuration
import HostTools
import ProblemTypes

/// A valid cluster file.
struct LoadedConfiguration: Sendable {
  var cluster: ClusterConfiguration
  var contents: [UInt8]
  /// Hash of the file's text.
  var digest: String
  /// What the TCP port shows in place of `digest`.
  var publicDigest: PublicDigest
  /// The warnings about places in the file.
  private var fileWarnings: [Diagnostic]
  /// The warnings about the cluster key, and about what a container hides.
  private var hostWarnings: [String] = []
  var key: KeyFile.Reading
  var requiredFiles: [RequiredFile]
  /// Where the signing keys were read, by their IDs.
  let signingSources: [Int: SigningEntry.Source]

  /// Reads and checks the file.
  init(_ source: ClusterSource) throws(LoadFailure) {
    contents = try source.contents()
    let outcome = source.parse(contents)
    do throws(InvalidClusterFile) {
      cluster = try outcome.get()
    } catch {
      throw LoadFailure(
        error.diagnostics.filter { $0.severity == .error }.map(\.description).joined(separator: "\n"))
    }
    // Filling in the keys replaces their paths.
    let signingPaths = Set(cluster.signing?.files ?? []).sorted()
    signingSources = cluster.signing?.sources ?? [:]
    try Credentials.fill(&cluster)
    digest = outcome.digest
    fileWarnings = outcome.diagnostics.filter { $0.severity == .warning }
    let reading = try source.keyFile.read()
    key = reading.checked(needsKey: cluster.needsKey)
    publicDigest = if let keys = reading.keys { .keyed(keys.sealing) } else { .fixed(cluster.digestWithoutSecrets) }

    var files = signingPaths.map { RequiredFile(kind: .signingKey, path: $0) }
    if let path = reading.path { files.append(RequiredFile(kind: .clusterKey, path: path)) }
    files.append(RequiredFile(kind: .clusterFile, path: source.path))
    requiredFiles = files.excludingCredentials(in: Credentials.directory)
    if let problem = key.problem { hostWarnings.append(problem.sentence) }
    if KeyLocation.isInImage { hostWarnings += cluster.containerWarnings }
  }

  /// One line for each warning, for the log.
  var warnings: [String] { fileWarnings.map(\.description) + hostWarnings }

  /// The same for a terminal, where no log level marks them as warnings.
  var labeledWarnings: [String] { fileWarnings.map(\.description) + hostWarnings.map { "warning: \($0)" } }
}
