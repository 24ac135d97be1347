// Reads and checks the cluster file, its credentials, and the cluster key. That may block.

import Configuration
import ProblemTypes

/// A valid cluster file.
struct LoadedConfiguration: Sendable {
  var cluster: ClusterConfiguration
  var contents: [UInt8]
  /// Hash of the file's text.
  var digest: String
  /// Warnings about the file, one line each.
  var warnings: [String]
  var key: KeyFile.Reading
  var requiredFiles: [RequiredFile]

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
    try Credentials.fill(&cluster)
    digest = outcome.digest
    warnings = outcome.diagnostics.filter { $0.severity == .warning }.map(\.description)
    let reading = try source.keyFile.read()
    key = reading.checked(needsKey: cluster.needsKey)

    var files = signingPaths.map { RequiredFile(kind: .signingKey, path: $0) }
    if let path = reading.path { files.append(RequiredFile(kind: .clusterKey, path: path)) }
    files.append(RequiredFile(kind: .clusterFile, path: source.path))
    requiredFiles = files.excludingCredentials(in: Credentials.directory)
    if let problem = key.problem { warnings.append(problem.sentence) }
  }
}
