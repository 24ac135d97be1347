import ProblemTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// What `check`, the doctor, and `convert` make of the paths in a command.
@Suite("The examination of scripts", .secondTier, .runsClusters)
struct ScriptExaminationTests {
  private func withFile(_ file: ClusterFile, _ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      try cluster["n1"].write(cluster.fileText, toRun: "vipd.yaml")
      try await body(cluster)
    }
  }

  @Test("A hung share skips only its own script, which fails only --strict, and the doctor does not run it")
  func hungShare() async throws {
    let file = ClusterFile(trackers: [
      "share": "script: [/usr/bin/touch, /run/ran, /run/share/file], root: true", "typo": "script: [/missing]",
    ])
    try await withFile(file) { cluster in
      // A FUSE server that never responds.
      let mount = "mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hung /run/share"
      try cluster["n1"].spawn("sh", ["-ec", "mkdir /run/share; exec 3<>/dev/fuse; \(mount); exec sleep 600"])
      try await eventually("it is mounted") {
        try cluster["n1"].run("grep", ["hung", "/proc/mounts"]).status.isSuccess
      }

      let check = try cluster.vipctl("check", "/run/vipd.yaml", on: "n1")
      #expect(check.status.isSuccess && check.output.contains("warning: tracker 'share' was not examined"))
      #expect(check.output.contains("tracker 'typo' cannot work"))

      let findings = try cluster.doctor.examine("n1", ["--config", "/run/vipd.yaml", "--listen", "0"]).findings
      #expect(findings.filter { $0.subject == "share" }.map(\.severity) == [.note])
      #expect(try !cluster["n1"].run("test", ["-e", "/run/ran"]).status.isSuccess)

      let instance = """
        vrrp_instance main {
          interface eth0
          virtual_router_id 9
          virtual_ipaddress { 10.0.10.39/24 }
          notify_master /run/share/hook
        }
        """
      try cluster["n1"].write(instance, toRun: "k.conf")
      let convert = try cluster.vipctl(
        "convert", "a=/run/k.conf", "b=/run/k.conf", "--address", "a=10.0.10.31", "--address", "b=10.0.10.32", on: "n1")
      #expect(convert.status.isSuccess && convert.output.contains("/run/share/hook was not examined"))
    }
  }

  @Test("If only an argument is out of its reach, the script may still work")
  func unreachableArgument() async throws {
    let file = ClusterFile(trackers: [
      "lock": "script: [/usr/bin/flock, /run/own/lock, 'true']", "typo": "script: [/missing, /run/own/lock]",
      "hidden": "script: [/run/own/check]", "flag": "script: [/usr/bin/test, -e, /tmp/flag]",
    ])
    try await withFile(file) { cluster in
      try cluster["n1"].require("install", ["-d", "-m", "700", "/run/own"])
      let output = try cluster.vipctl("check", "/run/vipd.yaml", on: "n1").output
      for verdict in ["'lock' may not work", "'typo' cannot work", "'hidden' cannot work"] {
        #expect(output.contains(verdict))
      }
      #expect(!output.contains("tracker 'flag'"))
    }
  }
}
