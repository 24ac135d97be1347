import Configuration
import ControlAPI
import Glibc
import HookScheduling
import HostTools
import Status
import Synchronization
import TestTraits
import Testing
import TextOutput

@testable import Daemon

/// What a helper does with the jobs of an attacker who controls vipd. `HookTests.refusal` covers health checks.
@Suite("Forged jobs", .usesRealTime)
struct ForgedJobTests {
  /// A cluster file whose hook and alert write the texts from vipd to another file.
  private final class Fixture {
    let source: ClusterSource
    let cluster: ClusterConfiguration
    private let outputPath = Harness.temporaryFile("")

    init(asRoot: Bool = false) throws {
      let command = "[/bin/sh, -c, 'echo $VIPD_PEER $VIPD_REASON $VIPD_STATUS >\(outputPath)']"
      let program = "{run: \(command), root: \(asRoot)}"
      let text = Harness.clusterFile(keys: ["notify: [\(program)]", "verify: {tcp: 80}"], more: "alerts: [\(program)]")
      cluster = try ClusterFile.parse(text: text, fileName: "vipd.yaml").get()
      source = ClusterSource(file: Harness.temporaryFile(text))
    }

    deinit {
      unlink(source.path)
      unlink(outputPath)
    }

    var alertDigest: String { cluster.alerts[0].alertDigest(inCluster: cluster.name) }

    func target(node: String = "n1", peer: String? = nil, reason: String = "hook") -> TargetRole {
      TargetRole(
        virtualRouter: "ingress", digest: cluster.virtualRouters[0].hookDigest, node: node, role: .backup,
        from: .initialize, priority: 100, reason: reason, peer: peer, lease: nil, controlSocket: "/nowhere")
    }

    func alert(status: String = "alert") throws -> Job {
      let json = #"{"node": "n1", "level": "ok", "holders": "n1", "status": "\#(status)"}"#
      return .alert(digest: alertDigest, try JSON.decode(AlertMessage.self, from: json.utf8))
    }

    /// Gives a job to a new helper, and returns what its script has written; empty if none has run.
    func output(of job: Job, in kind: HelperKind) async throws -> String? {
      truncate(outputPath, 0)
      let link = HelperLink(kind, logger: .init(label: "link")) { [source] in Harness.startHelper($0, source) }
      let hasEnded = Mutex(false)
      link.start("job", job) { result in
        if result.hookProgress?.isRunning == true { return }
        hasEnded.withLock { $0 = true }
      }
      try await eventually("the job has ended") { hasEnded.withLock { $0 } }
      let output = SmallFile.text(outputPath)
      await link.finish()
      return output
    }
  }

  @Test("No other helper takes a hook, an alert, or `verify` from vipd-checks", arguments: HelperKind.allCases)
  func otherHelper(kind: HelperKind) async throws {
    let fixture = try Fixture()
    let isAllowed = kind == .checks
    var definitions = JobDefinitions(for: kind, in: fixture.source)
    let verification = try #require(fixture.cluster.verification(of: fixture.cluster.virtualRouters[0]))
    #expect(((try? definitions.verification(verification.digest)) != nil) == isAllowed)
    #expect(try await fixture.output(of: .follow(fixture.target()), in: kind) == (isAllowed ? "hook\n" : ""))
    #expect(try await fixture.output(of: fixture.alert(), in: kind) == (isAllowed ? "alert\n" : ""))
  }

  @Test("Hooks that differ from the accepted ones run for any role but `active`")
  func editedHook() async throws {
    let fixture = try Fixture()
    var target = fixture.target()
    target.digest = "before the edit"
    #expect(try await fixture.output(of: .follow(target), in: .checks) == "hook\n")
    target.role = .active
    #expect(try await Fixture().output(of: .follow(target), in: .checks) == "")
  }

  @Test("A root script gets no text from vipd that a shell would execute", .needsRoot)
  func shellSyntax() async throws {
    let examples: [(job: (Fixture) throws -> Job, output: String)] = [
      ({ .follow($0.target(peer: "n2", reason: "it is down")) }, "n2 it is down\n"),
      ({ .follow($0.target(reason: "$(id)")) }, "id\n"),
      ({ .follow($0.target(reason: "mgr-01; --force $-x")) }, "mgr-01, force x\n"),
      ({ .follow($0.target(peer: "$(id)")) }, "hook\n"),
      ({ .follow($0.target(node: "$(id)")) }, ""),
      ({ try $0.alert(status: "web-1; $(id) --force") }, "web-1, id force\n"),
    ]
    for example in examples {
      let fixture = try Fixture(asRoot: true)
      #expect(try await fixture.output(of: example.job(fixture), in: .root) == example.output)
    }
  }

  @Test(
    "Only the root helper refuses a cluster file that another user can change", .needsRoot,
    arguments: [
      (HelperKind.root, 0, 0o644, true), (.root, 0, 0o646, false), (.root, 2001, 0o644, false),
      (.checks, 2001, 0o644, true),
    ])
  func writableClusterFile(kind: HelperKind, owner: Int, mode: Int, isAllowed: Bool) async throws {
    let fixture = try Fixture(asRoot: kind == .root)
    try #require(chown(fixture.source.path, uid_t(owner), 0) == 0)
    try #require(chmod(fixture.source.path, mode_t(mode)) == 0)
    #expect(try await fixture.output(of: fixture.alert(), in: kind) == (isAllowed ? "alert\n" : ""))
  }
}
