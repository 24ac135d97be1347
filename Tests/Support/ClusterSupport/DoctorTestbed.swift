// Uses `vipctl doctor` as an admin does: find a problem, run the commands that it prints, and check again.

import FoundationEssentials
import ProblemTypes
import Testbed
import Testing
import TextOutput

/// Runs `vipctl doctor` on the hosts of a test bed.
struct DoctorTestbed: Sendable {
  let testbed: Testbed

  struct Examination: Sendable {
    var status: ProgramExit
    var findings: [Problem]

    subscript(_ kind: String) -> [Problem] { findings.filter { $0.kind.rawValue == kind } }
  }

  func examine(_ node: String, _ arguments: [String] = [], as prefix: [String] = []) throws -> Examination {
    let command = try prefix + [Programs.beside("vipctl"), "doctor", "--json"] + arguments
    let result = try testbed[node].run(command[0], Array(command.dropFirst()))
    guard let begin = result.output.firstIndex(of: "["), let end = result.output.lastIndex(of: "]") else {
      throw TestbedError("vipctl doctor on \(node)", cause: result.output)
    }
    let findings = try JSONDecoder().decode([Problem].self, from: Data(result.output[begin...end].utf8))
    for command in findings.flatMap(\.fix.commands) {
      #expect(Self.harmlessCommands.contains(where: command.hasPrefix), "not known to be harmless: \(command)")
    }
    return Examination(status: result.status, findings: findings)
  }

  /// How the commands begin that only show something, or add something that does no harm where it was not needed.
  private static let harmlessCommands = [
    "docker inspect", "vipctl status", "vipctl history", "vipctl doctor", "sudo vipctl doctor", "tcpdump -",
    "vipctl check", "vipctl explain", "vipctl reload", "ip -brief", "ip route", "ip neighbor show", "ethtool",
    "systemctl status",
    "nmcli --fields", "timedatectl", "journalctl", "ls /usr/share/doc", "nc -vz", "curl -v", "namei -l", "grep -n",
    "pgrep", "cat ", "docker ps", "install -m 600 -v -- ",
    "nft list", "nft insert rule", "iptables -I", "iptables-legacy -I", "ip6tables -I",
    "ip6tables-legacy -I", "sysctl -w net.ipv4.ip_nonlocal_bind=1", "sysctl -w net.ipv6.ip_nonlocal_bind=1",
    "echo 'net.ipv", "/run/check", "sudo setpriv --reuid vipd-checks --regid vipd --init-groups /run/",
  ]

  /// Runs the finding's commands on the host that it names.
  func fix(_ finding: Problem, foundOn node: String) throws {
    let directory = try Programs.directory()
    for command in finding.fix.commands {
      let line = "PATH=/run/bin:\(directory.shellWord):$PATH; \(command)"
      let result = try testbed[finding.fix.host ?? node].run("sh", ["-c", line])
      try #require(result.status.isSuccess, "\(command): \(result.output)")
    }
  }

  /// Waits for a finding, runs its commands or follows its advice, and waits until the finding is gone.
  ///
  /// - Parameters:
  ///   - words: a part of the finding's text.
  ///   - change: what an admin does after reading the finding. Default: its commands solve the problem.
  @discardableResult
  func cure(
    _ kind: String, on node: String, saying words: String, arguments: [String] = [], afterwards: [String]? = nil,
    within limit: Duration = .seconds(30), sourceLocation: SourceLocation = #_sourceLocation,
    by change: (() throws -> Void)? = nil
  ) async throws -> Problem {
    var last: Examination?
    var found: Problem?
    try await eventually(within: limit, "\(kind) is found on \(node), not \(last.map { "\($0)" } ?? "nothing")") {
      let examination = try examine(node, arguments)
      last = examination
      found = examination[kind].first { $0.description.contains(words) }
      return found != nil
    }
    let finding = try #require(found)
    let codes: [ProgramExit] =
      switch finding.severity {
      case .error, .critical: [.exited(3)]
      case .warning: [.exited(2), .exited(3)]
      case .note: [.exited(0), .exited(2), .exited(3)]
      }
    #expect(codes.contains(try #require(last).status), sourceLocation: sourceLocation)
    let hasFix = finding.fix.advice != nil || !finding.fix.commands.isEmpty
    #expect(finding.consequence?.isEmpty == false && hasFix, sourceLocation: sourceLocation)
    if let change { try change() } else { try fix(finding, foundOn: node) }
    try await eventually(within: limit, "\(kind) is gone on \(node), not \(last.map { "\($0)" } ?? "nothing")") {
      let examination = try examine(node, afterwards ?? arguments)
      last = examination
      return !examination[kind].contains { $0.description.contains(words) }
    }
    return finding
  }

  /// Installs a stub for a program that the node does not have, such as `systemctl` or `scp`.
  func standIn(_ program: String, on node: String, _ script: String) throws {
    try testbed[node].write("#!/bin/sh\n\(script)\n", toRun: "bin/\(program)")
    try testbed[node].require("chmod", ["755", "/run/bin/\(program)"])
  }
}

extension Cluster {
  var doctor: DoctorTestbed { DoctorTestbed(testbed: testbed) }
}

extension DoctorTestbed {
  /// Gives the node its own /etc. Changes to it are not visible on other nodes.
  func makeConfigurationPrivate(on node: String) throws {
    let script =
      "mkdir -p /run/etc/upper /run/etc/work && mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work /etc"
    let result = try testbed[node].run("sh", ["-c", script])
    try #require(result.status.isSuccess, "\(result.output)")
  }
}
