import HostTools
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Scripts with real users and files: what vipd refuses, and that `doctor` and `convert` say the same before vipd runs.
@Suite("Scripts and their users", .secondTier, .runsClusters, .printsDaemonLogs)
struct ScriptUserTests {
  private func withNode(_ file: ClusterFile, _ body: (Cluster, TestbedNode) async throws -> Void) async throws {
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try await body(cluster, cluster["n1"])
    }
  }

  @Test("Checks and notify programs run as their `user`, and `pgrep -f` finds no wrapper")
  func user() async throws {
    let file = ClusterFile(
      addresses: ["{address: 10.0.10.39/24, label: 'eth0:vip'}"],
      trackers: [
        "who": "script: [/run/who], user: daemon",
        "proxy": "script: [/usr/bin/pgrep, -f, /usr/sbin/haproxy], user: daemon",
      ],
      more: ["notify: {run: [/run/who, notify], user: daemon, when: active}"])
    try await withNode(file) { cluster, node in
      try node.install("#!/bin/sh\necho >/dev/stderr && echo $(id -un) $(id -Gn) $HOME >/run/out/who$1", as: "who")
      try node.perform("mkdir -m 777 /run/out", "chown daemon /run/who")
      try cluster.start("n1")
      try await cluster.wait(until: "both have run") {
        try node.shell("cat /run/out/who /run/out/whonotify") == "daemon daemon /usr/sbin\ndaemon daemon /usr/sbin\n"
      }
      try await cluster.wait(until: "pgrep fails") {
        try cluster.tracker("proxy", on: "n1").detail.hasPrefix("exit status 1 as user ")
      }
      #expect(try node.shell("ip address").contains("eth0:vip"), "the address has its label")
    }
  }

  @Test("Checks, hooks, and alerts run as root while every lookup of groups hangs, as in an LDAP outage")
  func silentDirectory() async throws {
    let file = ClusterFile(
      trackers: ["own": "script: [/run/who, check], root: true", "flag": "file: /run/flag, weight: 0"],
      more: ["notify: {run: [/run/who, hook], root: true}"])
    try await withNode(file) { cluster, node in
      try cluster.write(text: cluster.fileText + "alerts: [{run: [/run/who, alert], root: true}]\n")
      try node.install("#!/bin/sh\necho $(id -u) $(id -g) $USER $HOME >/run/ran-$1", as: "who")
      try node.perform("touch /run/flag")
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      try await cluster.allNodesAreHealthy()

      // Opening a FIFO that has no writer blocks.
      try node.perform("mkfifo /run/silent", "mount --bind /run/silent /etc/group", "rm /run/ran-* /run/flag")
      try await cluster.wait(until: "all three have run") {
        try node.shell("cat /run/ran-*") == String(repeating: "0 0 root /root\n", count: 3)
      }
    }
  }

  @Test(
    "A script has no controlling terminal, even if root starts vipd or the doctor on one",
    arguments: [("vipctl", "doctor --listen 0"), ("vipd", "")])
  func terminal(program: String, arguments: String) async throws {
    let file = ClusterFile(trackers: ["a": "script: [/run/try, a]", "b": "script: [/run/try, b], user: daemon"])
    try await withNode(file) { cluster, node in
      try node.install("#!/bin/sh\nif (: </dev/tty); then echo yes; else echo no; fi >/run/out/$1", as: "try")
      try node.perform("mkdir -m 777 /run/out")
      let path = try node.write(cluster.fileText, toRun: "vipd.yaml")
      let line = try "/run/try admin; \(Programs.beside(program).shellWord) \(arguments) --config \(path)"
      try node.spawn("script", ["--command", line, "/dev/null"])
      var answers: [Substring] = []
      try await cluster.wait(until: "both checks have run") {
        answers = try node.shell("cd /run/out; cat admin a b 2>/dev/null").split(separator: "\n")
        return answers.count == 3
      }
      #expect(answers == ["yes", "no", "no"])
    }
  }

  @Test("Hundreds of scripts start as another user without a hang")
  func manyStarts() async throws {
    let check = "script: [/bin/sh, -c, 'echo >>/run/out/runs'], user: daemon, interval: 100ms, timeout: 60s"
    let file = ClusterFile(trackers: ["a": check, "b": check, "c": check, "d": check, "e": check, "f": check])
    try await withNode(file) { cluster, node in
      try node.perform("mkdir -m 777 /run/out")
      try cluster.start("n1")
      // One start that hangs stops all later ones for good. So progress counts, and not how fast a busy machine starts programs.
      for runs in stride(from: 10, through: 300, by: 10) {
        try await cluster.wait(until: "\(runs) have run") {
          SmallFile.text(node.runDirectory + "/out/runs")?.count ?? 0 >= runs
        }
      }
    }
  }

  @Test(
    "A root script that another user can change is refused in each form, at each run, and by doctor too")
  func refusals() async throws {
    let trackers: KeyValuePairs = [
      "argument": "script: [/bin/sh, /run/owned], root: true",
      "line": "script: '/run/owned --quiet >/dev/null', shell: true, root: true",
      "acl": "script: [/run/acl], root: true", "links": "script: [/run/first], root: true",
      "unknown": "script: [/usr/bin/setpriv, /run/owned], root: true",
      "wrapped": "script: [/usr/bin/env, -u, x, sh, /run/text, /dev/null], root: true",
      "missing": "script: [/bin/true, /run/middle/later], root: true",
      "directory": "script: [/bin/run-parts, /run/middle], root: true",
      "shared": "script: [/bin/run-parts, /run/shared], root: true",
      "interpreter": "script: [/run/interpreted], root: true",
    ]
    try await withNode(ClusterFile(trackers: trackers)) { cluster, node in
      for name in ["owned", "acl", "target"] { try node.install("#!/bin/sh\ntrue", as: name) }
      try node.install("#!/run/owned\n", as: "interpreted")
      try node.write("true", toRun: "text")
      try node.perform(
        "mkdir /run/middle /run/shared", "ln -s ../target /run/middle/second", "ln -s middle/second /run/first")
      try cluster.start("n1")
      try await cluster.allNodesAreHealthy()

      try node.perform(
        "chown daemon /run/owned /run/middle /run/text", "chmod 1777 /run/shared", "setfacl -m u:daemon:rwx /run/acl")
      try await cluster.wait(until: "all are refused") {
        try cluster.status("n1").trackers.allSatisfy {
          !$0.up && $0.detail.contains("users other than root can change it")
        }
      }
      let details = try cluster.status("n1").trackers.map(\.detail)
      let findings = try cluster.doctor.examine("n1", ["--listen", "0"])["tracker"]
      #expect(findings.map(\.text) == details)
    }
  }

  @Test("Before vipd runs, doctor and convert find the scripts that would not work")
  func beforeTheMigration() async throws {
    let file = ClusterFile(
      trackers: [
        "bare": "script: [/run/bare], root: true, nodes: [n1]", "private": "script: [/run/private]",
        "stops": "script: [/run/stops], root: true",
      ],
      more: ["notify: {run: [/run/stops], user: nosuchuser}"])
    try await withNode(file) { cluster, node in
      try node.install("true", as: "bare")
      try node.install("#!/bin/sh\ntrue", as: "private")
      try node.install("#!/bin/sh\npidof nginx || systemctl stop keepalived", as: "stops")
      try node.perform("chmod 700 /run/private")
      try node.write(cluster.fileText, toRun: "vipd.yaml")
      let seen = try cluster.doctor.examine("n1", ["--config", "/run/vipd.yaml", "--listen", "0"]).findings.map(\.text)
        .joined(separator: "\n")
      for text in [
        "/run/bare: not a program", "/run/private: permission denied", "no such user", "no longer moves the address",
      ] {
        #expect(seen.contains(text), "\(seen)")
      }

      let scripts = ["bare", "stops"].map { "vrrp_script \($0) {\nscript /run/\($0)\n}\n" }.joined()
      let instance =
        "vrrp_instance v {\ninterface eth0\nvirtual_router_id 9\nvirtual_ipaddress {\n10.0.10.39/24\n}\ntrack_script {\nbare\nstops\n}\n}\n"
      try node.write(scripts + instance, toRun: "keepalived.conf")
      let arguments = [
        "convert", "a=/run/keepalived.conf", "b=/run/keepalived.conf", "--address", "a=10.0.10.11", "--address",
        "b=10.0.10.12",
      ]
      let output = try node.run(Programs.beside("vipctl"), arguments).output
      #expect(
        output.contains("vipd would not run it: /run/bare: not a program")
          && output.contains("replace it with `exit 1`"), "\(output)")
    }
  }
}
