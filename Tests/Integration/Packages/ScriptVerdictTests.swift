import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// A tracker's script, and what becomes of it on a host with the package.
private struct ScriptRow {
  enum Outcome: Equatable {
    case works
    /// `check` and the doctor give this reason, and the tracker fails.
    case cannotStart(String)
    /// `check` and the doctor give this reason, although the tracker passes.
    case misleads(String)
    /// It starts, but passes only with `root: true`.
    case lacksPrivileges
  }

  let name: String
  let script: String
  let outcome: Outcome

  init(_ name: String, _ script: String, _ outcome: Outcome) {
    self.name = name
    self.script = script
    self.outcome = outcome
  }

  /// What `check` and the doctor must know without running the script.
  var reason: String? {
    switch outcome {
    case .cannotStart(let reason), .misleads(let reason): reason
    case .works, .lacksPrivileges: nil
    }
  }

  var passes: Bool {
    switch outcome {
    case .works, .misleads: true
    case .cannotStart, .lacksPrivileges: false
    }
  }

  /// Whether `root: true` could help. It repairs no missing or broken file.
  var getsHint: Bool {
    let isBroken = ["missing", "missing-in-shell", "plain", "bare", "crlf", "crlf-env"].contains(name)
    return !passes && !isBroken && !script.contains(/root: true|user:/)
  }
}

extension BootedHostsTests {
  private static let privilegeHint = "works in your shell, use a built-in check, or give it `user` or `root: true`"

  private static let scriptFiles = #"""
    cd /opt
    printf '#!/bin/sh\nexit 0\n' >good
    printf 'exit 0\n' >bare
    printf '#!/bin/sh\r\nexit 0\r\n' >crlf
    printf '#!/usr/bin/env bash\r\nexit 0\r\n' >crlf-env
    printf '#!/usr/bin/perl -w\r\nexit 0;\r\n' >crlf-perl
    printf '#!/bin/sh\ntrue || systemctl stop keepalived\n' >rival
    printf '#!/bin/sh\ndate >>/var/log/check.log\n' >log
    chmod 755 *
    for mode in 700 711 644; do install -m $mode good $mode; done
    install -m 711 /bin/true binary
    install -m 750 -g vipd good group
    install -o nobody good foreign
    install good /root
    install good /home
    ln -s /root/good link
    touch /root/.my.cnf
    chmod 600 /run/engine.sock
    # Docker's client uses this version if the engine names none.
    echo '/v1.24/info 200 {}' >>/run/engine/state
    """#

  private static let scriptRows: [ScriptRow] = [
    .init("good", "[/opt/good]", .works),
    .init("group", "[/opt/group]", .works),
    .init("foreign", "[/opt/foreign]", .works),
    .init("binary", "[/opt/binary]", .works),
    .init("crlf-perl", "[/opt/crlf-perl]", .works),
    .init("output", "[/usr/bin/curl, -o, /tmp/page, 'http://127.0.0.1/']", .works),
    .init("bare-in-shell", "/opt/bare -x, shell: true", .works),
    .init("private-for-root", "[/opt/700], root: true", .works),
    .init("home-for-user", "[/home/good], user: nobody", .works),
    .init("flag-in-run", "[/usr/bin/test, '!', -f, /run/maint], root: true", .works),
    .init("missing", "[/opt/missing]", .cannotStart("no such file")),
    .init("missing-in-shell", "/opt/missing -x, shell: true", .cannotStart("no such file")),
    .init("private", "[/opt/700]", .cannotStart("not executable by user vipd-checks")),
    .init("private-in-shell", "/opt/700, shell: true", .cannotStart("not executable by user vipd-checks")),
    .init("unreadable", "[/opt/711]", .cannotStart("not readable by user vipd-checks")),
    .init("plain", "[/opt/644]", .cannotStart("not executable")),
    .init("bare", "[/opt/bare]", .cannotStart("#!/bin/sh")),
    .init("crlf", "[/opt/crlf]", .cannotStart("carriage return")),
    .init("crlf-env", "[/opt/crlf-env]", .cannotStart("carriage return")),
    .init("home", "[/home/good]", .works),
    .init("link", "[/opt/link]", .cannotStart("permission denied")),
    .init("link-in-shell", "/opt/link -x, shell: true", .cannotStart("permission denied")),
    .init("argument", "[/bin/bash, /root/good]", .cannotStart("may not enter /root")),
    .init("group-for-user", "[/opt/group], user: nobody", .cannotStart("not executable by user nobody")),
    .init("unknown-user", "[/opt/good], user: alice", .cannotStart("no such user")),
    .init("foreign-for-root", "[/opt/foreign], root: true", .cannotStart("users other than root can change it")),
    .init("flag-for-root", "[/usr/bin/test, '!', -f, /tmp/maint], root: true", .cannotStart("/run for a flag")),
    .init("hidden-flag", "'[ ! -f /root/maint ]', shell: true", .misleads("may not enter /root")),
    .init("rival", "[/opt/rival]", .misleads("written for keepalived")),
    .init("docker", "[/usr/bin/docker, info]", .lacksPrivileges),
    .init("killall", "[/usr/bin/killall, '-0', systemd-journald]", .lacksPrivileges),
    .init("ss", "'ss -lxp | grep -q pid=1,', shell: true", .lacksPrivileges),
    .init("credentials", "cat /root/.my.cnf, shell: true", .lacksPrivileges),
    .init("log", "[/opt/log]", .lacksPrivileges),
  ]

  @Test("`check`, the doctor, and the helpers agree on which scripts can start")
  func scripts() async throws {
    let unprivileged = Self.scriptRows.filter { $0.outcome == .lacksPrivileges }
    let others = Self.scriptRows.filter { $0.outcome != .lacksPrivileges }
    let withRoot = unprivileged.map { row in
      ScriptRow("\(row.name)-as-root", "\(row.script), root: true", .works)
    }
    // A cluster file has at most 32 trackers.
    let batches = [others, unprivileged + withRoot]
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"], sharing: [Programs.beside("stub"), "/usr/bin/docker"])
      try await host.startSwarmStandIns()
      try host.must("sh", "-c", "apt-get install --yes /packages/*.deb")
      try host.installKey()
      try await eventually("the engine listens") { try host.exists("/run/engine.sock") }
      try host.must("sh", "-ec", Self.scriptFiles)

      var findings: [Problem] = []
      for rows in batches {
        try host.track(rows)
        try expectCheck(of: rows, on: host)
        findings += try host.findings()
      }
      expectDoctorWithoutDaemon(others + withRoot, findings: findings)

      try host.track([ScriptRow("first", "[/bin/true]", .works)])
      try host.must("systemctl", "start", "vipd")
      for rows in batches {
        try host.track(rows)
        try expectReload(of: rows, on: host)
      }

      let hinted = try host.findings().filter { $0.fix.advice?.contains(Self.privilegeHint) == true }
      #expect(Set(hinted.map(\.subject)) == Set(unprivileged.map(\.name)))
      let command = try #require(hinted.first { $0.subject == "log" }?.fix.commands.first)
      #expect(
        try host.run("sh", "-c", command.replacing("sudo ", with: "")).output.contains("check.log: Permission denied"))
      #expect(try !host.run("vipctl", "status", "--json").output.contains("root: true"))
    }
  }

  private func expectCheck(of rows: [ScriptRow], on host: BootedHost) throws {
    let lines = try host.must("vipctl", "check").split(separator: "\n")
    for row in rows {
      let warning = lines.first { $0.contains("warning: tracker '\(row.name)' ") }
      if let reason = row.reason {
        #expect(warning?.contains(reason) == true, "\(row.name): \(warning ?? "no warning")")
      } else {
        #expect(warning == nil)
      }
    }
    #expect(try !host.exists("/var/log/check.log"), "check runs no script")
  }

  private func expectDoctorWithoutDaemon(_ rows: [ScriptRow], findings: [Problem]) {
    for row in rows {
      let finding = findings.first { $0.subject == row.name && $0.severity != .note }
      if let reason = row.reason {
        #expect(finding?.text.contains(reason) == true, "\(row.name): \(finding?.text ?? "no finding")")
      } else {
        #expect(finding == nil)
      }
    }
    #expect(!findings.contains { $0.subject == "group" }, "the doctor runs it with the helper's groups")
    #expect(findings.first { $0.subject == "killall" }?.fix.advice?.contains(Self.privilegeHint) == true)
    #expect(findings.first { $0.subject == "private" }?.fix.advice?.contains("`root: true`") == true)
    #expect(findings.first { $0.subject == "hidden-flag" }?.fix.advice?.contains("`root: true`") == true)
  }

  private func expectReload(of rows: [ScriptRow], on host: BootedHost) throws {
    let results = try host.must("vipctl", "reload", "--force").split(separator: "; tracker ")
    for row in rows {
      let result = try #require(results.first { $0.hasPrefix("\(row.name) ") })
      #expect(result.hasPrefix("\(row.name) \(row.passes ? "passes" : "now fails: ")"))
      #expect(result.contains(Self.privilegeHint) == row.getsHint, "\(result)")
    }
  }
}

extension BootedHost {
  /// Writes a cluster file with a tracker for each row.
  fileprivate func track(_ rows: [ScriptRow]) throws {
    let trackers = rows.map { "  \($0.name): {script: \($0.script), interval: 60s, timeout: 30s, weight: 0}" }
    let file = """
      cluster: scripts
      nodes: [{name: n1, address: 10.0.10.31}]
      trackers:
      \(trackers.joined(separator: "\n"))
      virtual_routers:
        - {name: main, vrid: 39, addresses: [10.0.10.39/24], track: [\(rows.map(\.name).joined(separator: ", "))]}

      """
    try write(file, to: "/etc/vipd/vipd.yaml")
  }

  func findings() throws -> [Problem] {
    try JSON.decode([Problem].self, from: run("vipctl", "doctor", "--listen", "0", "--json").output.utf8)
  }
}
