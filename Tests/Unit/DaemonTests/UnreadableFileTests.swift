import Configuration
import ConfigurationFiles
import ControlAPI
import Glibc
import ProblemTypes
import Repository
import Status
import TestTraits
import Testing

@testable import Daemon

/// Cluster files and keys that vipd cannot read.
@Suite(.usesRealTime) struct UnreadableFileTests {
  @Test("A reload says how to repair the owner only if a permission is missing")
  func reloadAdvice() {
    do throws(UnreadableFile) {
      _ = try ClusterFile.bytes(ofFileAt: "/nonexistent/vipd.yaml")
      Issue.record("the file exists")
    } catch {
      #expect(LoadFailure(clusterFile: error).description == error.description)
      var denied = error
      denied.code = EACCES
      #expect(LoadFailure(clusterFile: denied).description.hasSuffix("chmod 640 /nonexistent/vipd.yaml`)"))
    }
  }

  /// Reading /proc/self/mem at offset 0 fails with EIO.
  @Test("An I/O error is not a mistake in the configuration", arguments: [("/proc/self/mem", false), ("/etc", true)])
  func classification(path: String, isMistake: Bool) {
    let signed = Harness.temporaryFile(Harness.clusterFile(more: "signing: {keys: {1: {file: \(path)}}}"))
    defer { unlink(signed) }
    let failures = [
      #expect(throws: LoadFailure.self) { try LoadedConfiguration(ClusterSource(file: path)) },
      #expect(throws: LoadFailure.self) { try LoadedConfiguration(ClusterSource(file: signed)) },
      #expect(throws: LoadFailure.self) { try KeyFile(paths: [path], startsAsRoot: false).read() },
    ]
    #expect(failures.map { $0?.isMistake } == [isMistake, isMistake, isMistake])
    #expect(!LoadFailure("too many open files", code: ENFILE).isMistake)
  }

  @Test(
    "Only an error that the next vipd would get too is a warning",
    arguments: [(EACCES, false, true), (EACCES, true, false), (ENOENT, true, true), (ENFILE, false, false)])
  func errors(code: CInt, startsAsRoot: Bool, warns: Bool) {
    let file = RequiredFile(kind: .clusterFile, path: "/etc/vipd/vipd.yaml")
    #expect((file.problem(after: code, startsAsRoot: startsAsRoot) != nil) == warns)
  }

  @Test("Credentials are not examined")
  func credentials() {
    let files = ["/run/keys/vipd-key", "/run/keys2/key"].map { RequiredFile(kind: .clusterKey, path: $0) }
    #expect(files.excludingCredentials(in: "/run/keys") == [files[1]])
  }

  @Test("A changed signing key stops an upgrade until it is reloaded, but a line break at its end does not")
  func changedSigningKey() async throws {
    let key = Harness.temporaryFile(String(repeating: "a", count: 32))
    defer { unlink(key) }
    let harness = try Harness(Harness.clusterFile(more: "signing: {keys: {1: {file: \(key)}}}"))
    let node = harness.runningNode
    try await harness.becomesActive()

    Harness.write(String(repeating: "a", count: 32) + "\n", to: key)
    _ = try await node.execute(.reload(ReloadRequest(isDryRun: true)))
    Harness.write(String(repeating: "b", count: 32), to: key)
    let refusal = await #expect(throws: ControlFailure.self) {
      try await node.execute(.reload(ReloadRequest(isDryRun: true)))
    }
    #expect(refusal?.error.contains("has not been reloaded") == true)
    _ = try await node.execute(.reload(ReloadRequest()))
    _ = try await node.execute(.reload(ReloadRequest(isDryRun: true)))
    await harness.end()
  }

  @Test(
    "A control socket that the next vipd could not create stops a reload and a drain, unless --control replaces it",
    arguments: [
      ("/nonexistent/a/vipd.sock", true, true), ("/nonexistent/a/vipd.sock", false, false),
      ("/new/vipd.sock", true, false),
    ])
  func socketDirectory(socket: String, namesSocket: Bool, isRejected: Bool) async throws {
    let key = "\(Repository.root)/Tests/Unit/DaemonTests/example-key"
    let harness = try Harness(
      Harness.clusterFile(),
      adjust: { setup in
        setup.source = ClusterSource(
          file: setup.source.path, keyPaths: [key], namesSocket: namesSocket)
      })
    let node = harness.runningNode
    try await harness.becomesActive()
    Harness.write(Harness.clusterFile(more: "control: {socket: \(socket)}"), to: harness.file)
    await node.checkForEdits()
    #expect(await (node.status().configuration.restartObstacle != nil) == isRejected)
    _ = try? await node.execute(.reload(ReloadRequest()))
    let rejection = await node.status().configuration.rejected
    #expect(isRejected ? rejection?.contains("cannot create the directory") == true : rejection == nil)
    await harness.end()
  }

  @Test(
    "Only an explicit refusal of the private file is a mistake",
    arguments: [([65, 0], .sent([65])), ([1], .refused), ([], .failed), ([65], .failed), (nil, .failed)]
      as [([UInt8]?, PrivateClusterFile.Transfer)])
  func transfer(response: [UInt8]?, expected: PrivateClusterFile.Transfer) {
    #expect(PrivateClusterFile.Transfer(response: response) == expected)
  }

  @Test("A deleted file is a warning, and stops an upgrade, until it is restored")
  func deletion() async throws {
    let clusterKey = "/tmp/vipd-key-\(UInt64.random(in: 0 ... .max))"
    let signingKey = clusterKey + "-signing"
    for key in [clusterKey, signingKey] { symlink("\(Repository.root)/Tests/Unit/DaemonTests/example-key", key) }
    defer { for key in [clusterKey, signingKey] { unlink(key) } }
    let harness = try Harness(
      Harness.clusterFile(more: "signing: {keys: {1: {file: \(signingKey)}}}"),
      adjust: { setup in
        setup.source = ClusterSource(file: setup.source.path, keyPaths: [clusterKey])
        setup.configuration = try LoadedConfiguration(setup.source)
      })
    let node = harness.runningNode
    func problems() async -> [Problem] {
      await node.checkForEdits()
      return await node.status().health.problems.filter { [.unreadableFile, .notReloaded].contains($0.kind) }
    }
    try await harness.becomesActive()

    for path in [harness.file, clusterKey, signingKey] {
      rename(path, path + "-away")
      #expect(await problems().map(\.subject) == [path])
      let refusal = await #expect(throws: ControlFailure.self) {
        try await node.execute(.reload(ReloadRequest(isDryRun: true)))
      }
      #expect(refusal?.error.contains("restore the file") == true)
      rename(path + "-away", path)
      #expect(await problems() == [])
      _ = try await node.execute(.reload(ReloadRequest(isDryRun: true)))
    }

    unlink(clusterKey)
    symlink("/etc/passwd", clusterKey)
    #expect(await problems().map(\.kind) == [.unreadableFile], "a damaged key would stop the next vipd too")
    unlink(clusterKey)
    harness.rewriteFile(Harness.clusterFile())
    #expect(await problems().map(\.kind) == [.unreadableFile], "an edit must not lead to a reload now")
    _ = try await node.execute(.reload(ReloadRequest(isForced: true)))
    #expect(await problems() == [], "vipd no longer uses the key")
    await harness.end()
  }
}
