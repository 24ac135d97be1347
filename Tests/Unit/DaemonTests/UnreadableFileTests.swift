import Glibc
import TestTraits
import Testing

@testable import Daemon

/// Cluster files and keys that vipd cannot read.
@Suite(.usesRealTime) struct UnreadableFileTests {
  /// Reading /proc/self/mem at offset 0 fails with EIO.
  @Test("An I/O error is not a mistake in the configuration", arguments: [("/proc/self/mem", false), ("/etc", true)])
  func classification(path: String, isMistake: Bool) {
    let signed = ClusterSource(name: "file", text: Harness.clusterFile(more: "signing: {keys: {1: {file: \(path)}}}"))
    let failures = [
      #expect(throws: LoadFailure.self) { try LoadedConfiguration(ClusterSource(file: path)) },
      #expect(throws: LoadFailure.self) { try LoadedConfiguration(signed) },
      #expect(throws: LoadFailure.self) { try KeyFile(paths: [path]).read() },
    ]
    #expect(failures.map { $0?.isMistake } == [isMistake, isMistake, isMistake])
    #expect(!LoadFailure("too many open files", code: ENFILE).isMistake)
  }
}
