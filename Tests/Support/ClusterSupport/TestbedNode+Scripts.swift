// Scripts, stubs, and files that tests put on a node.

import Repository
import Testbed
import TextOutput

extension TestbedNode {
  /// Starts what swarm.yaml checks, besides the service on port 80.
  func startStubsOfSwarmExample() async throws {
    try await startEngine()
    try await startHTTPService(port: 443)
  }

  /// Where ``script(_:)`` writes its script.
  var scriptPath: String { "/run/scripts/vipd" }

  /// Writes a shell script that starts vipd.
  func script(_ lines: String) throws -> String {
    try write("#!/bin/sh\n\(lines)\n", toRun: "scripts/vipd")
    try require("chmod", ["755", scriptPath])
    return scriptPath
  }

  /// - Returns: Its output, whatever its exit status is.
  func shell(_ line: String) throws -> String { try run("sh", ["-c", line]).output }

  /// Writes a script below /run.
  func install(_ text: String, as path: String) throws {
    try perform("chmod 755 \(write(text + "\n", toRun: path))")
  }

  /// Copies the clone's scripts and examples to /run/clone, because other users may not be able to read the clone.
  func shareScripts() throws {
    let paths = [
      ".ci", "Packaging/build", "Packaging/examples", "Packaging/rehearse", "Packaging/scripts", "Tests/run",
      "Tests/Support/Scripts", "Sources/Core/ControlAPI/Version.swift",
    ]
    try perform(
      "mkdir /run/clone", "cd \(Repository.root.shellWord)",
      "cp -r --parents \(paths.joined(separator: " ")) /run/clone",
      "chmod -R a+rX /run/clone")
  }
}
