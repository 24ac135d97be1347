import Repository
import TestTraits
import Testbed
import Testing

/// Tests of the project's own scripts. They are in the second tier, so that newcomers do not need shellcheck.
@Suite(.secondTier, .usesRealTime)
struct ShellScriptTests {
  private func run(_ script: String) async throws -> String {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let process = try testbed.client.spawn("sh", ["-c", "cd '\(Repository.root)'; \(script); echo status $?"])
      _ = try await process.wait(within: .seconds(300))
      return process.log
    }
  }

  @Test("shellcheck has no warning about any script")
  func shellcheck() async throws {
    let scripts =
      "grep -rlE --exclude='*.md' --exclude='*.swift' '^(#!.*|# shellcheck shell=ba)sh$' .ci Packaging Tests"
    #expect(try await run("shellcheck --external-sources --severity warning $(\(scripts))") == "status 0\n")
  }

  @Test(".ci/check finds a clock or randomness in Core, and notices that SwiftPM has failed")
  func rules() async throws {
    let impure = ["import func Glibc.clock_gettime", "Bool.random()", "nodes.shuffle()"]
    let pure = "nodes.shuffle(using: &generator)"
    let output = try await run(
      """
      mkdir /run/clone /run/bin; cp -r .ci .github * /run/clone; cd /run/clone; git init --quiet; git add .
      ln -s /bin/false /run/bin/swift
      echo '\((impure + [pure]).joined(separator: "\n"))' >Sources/Core/VRRP/Planted.swift
      PATH=/run/bin:$PATH bash .ci/check
      """)
    #expect(impure.allSatisfy { output.contains($0) } && !output.contains(pure), "\(output)")
    #expect(output.contains("swift package describe has failed"), "\(output)")
  }

  @Test(".ci/check ignores a user's own files, and says what it skips without git")
  func untidyClone() async throws {
    // Without Swift, the check does not lint all sources again.
    let withoutSwift = "mkdir /run/bin; ln -s /bin/false /run/bin/swift; export PATH=/run/bin:$PATH"
    let copy = "\(withoutSwift); mkdir /run/clone; cp -r .ci .github * /run/clone; cd /run/clone"
    let tracked = "touch tracked; git init --quiet; git add ."
    let untidy = try await run("\(copy); \(tracked); touch my.log Tests/my.log; bash .ci/check")
    #expect(untidy.contains("tracked: nothing else") && !untidy.contains(/my\.log|new folder|skipped/), "\(untidy)")

    let withoutGit = try await run("\(copy); echo ' Tests/absent' >>README.md; bash .ci/check")
    #expect(withoutGit.contains("check: skipped") && !withoutGit.contains("fatal"), "\(withoutGit)")
    #expect(withoutGit.contains("there is no Tests/absent"), "\(withoutGit)")
  }
}
