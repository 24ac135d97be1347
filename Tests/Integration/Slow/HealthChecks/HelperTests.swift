import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// What follows the address, with real daemons: programs that fail, are slow, or are overtaken; routes; and helpers
/// that die or hang.
@Suite("What follows the address", .secondTier, .runsClusters, .printsDaemonLogs)
struct HelperTests {
  @Test("A notify script always ends up in the node's latest role, also if vipd hangs or dies")
  func roles() async throws {
    let file = ClusterFile(more: [
      "notify: {run: [/run/notify, INSTANCE, VI_1, $STATE, $PRIORITY], root: true, retry: true}"
    ])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.install(
        """
        #!/bin/sh
        trap 'echo "ended $3" >>/run/told; exit 1' TERM
        echo "$(id -u) $*" >>/run/told
        while [ -e "/run/slow-$3" ]; do sleep 0.05; done
        echo "done $3" >>/run/told
        """, as: "notify")
      func told(_ end: String) async throws {
        try await cluster.wait(until: "\(end) ends \((try? node.shell("cat /run/told")) ?? "")") {
          try node.shell("cat /run/told").hasSuffix(end + "\n")
        }
        try node.perform("rm /run/told")
      }
      try node.perform("touch /run/slow-MASTER /run/slow-STOP; chmod o+w /run/notify")
      var daemon = try cluster.start("n1")
      try await cluster.wait(until: "the script is refused") {
        try node.ask("/healthz").text.contains("chmod go-w /run/notify")
      }
      try node.perform("chmod o-w /run/notify")
      try await told("0 INSTANCE VI_1 MASTER 200")

      daemon.terminate()
      try await told("ended MASTER\n0 INSTANCE VI_1 STOP 200")
      try await cluster.wait(until: "the script has run for 15 s") {
        try cluster.status("n1").hooks.first?.since ?? .zero > .seconds(15)
      }
      try node.perform("rm /run/slow-*")
      #expect(try await daemon.wait() == .exited(0))
      try await told("done STOP")

      daemon = try cluster.start("n1")
      try await told("done MASTER")
      try cluster.testbed.cutLink(of: node)
      try await told("done FAULT")
      daemon.terminate()
      #expect(try await daemon.wait() == .exited(0))
      try await told("done STOP")
      try cluster.testbed.restoreLink(of: node)

      daemon = try cluster.start("n1")
      try await told("done MASTER")
      try node.deleteAddress("10.0.10.39/24")
      try await told("done MASTER")
      daemon.suspend()
      try await told("done FAULT")
      daemon.resume()
      try await told("done MASTER")
      daemon.kill()
      try await told("done STOP")
      try await cluster.wait(until: "no process is left") { try node.shell("pgrep -r R,S vipd-").isEmpty }
    }
  }

  @Test("Routes come and go with an address that is the only one of its network, and are repaired with it")
  func routes() async throws {
    func file(_ more: String) -> ClusterFile {
      ClusterFile(
        addresses: ["{address: 203.0.113.9/28, interface: eth0}", "fd10::39/64"],
        more: ["routes: [{to: default, via: 203.0.113.1}, {to: 'fd99::/64', via: 'fd10::1'}\(more)]"])
    }
    try await Cluster.with(file(", {to: 10.9.0.0/16, interface: eth0, table: 7}"), on: .lan(nodes: 2), services: false)
    { cluster in
      func has(_ node: String, _ expected: Set<Substring>) async throws {
        func routes() throws -> String {
          try cluster[node].shell("ip route show table all proto 112 | grep -v 'expires -'")
        }
        try await cluster.wait(until: "\(node) has \(expected), not \((try? routes()) ?? "")") {
          try Set(routes().split(separator: "\n").map { $0.prefix { $0 != " " } }) == expected
        }
      }
      let all: Set<Substring> = ["default", "fd99::/64", "10.9.0.0/16"]
      try await cluster.holder(is: "n1")
      try await has("n1", all)
      try #require(try cluster["n1"].ask("/v1/drain", method: "POST").status == 200)
      try await has("n2", all)
      try await has("n1", [])
      try #require(try cluster["n1"].ask("/v1/resume", method: "POST").status == 200)
      for damage in ["true", "ip address del 203.0.113.9/28 dev eth0", "ip route del default"] {
        try cluster["n1"].perform(damage)
        try await has("n1", all)
      }
      try cluster.write(file(", {to: 10.8.0.0/16, via: 192.0.2.1}"))
      try #require(try cluster["n1"].ask("/v1/reload", method: "POST").status == 200)
      try await has("n1", ["default", "fd99::/64"])
      try await cluster.wait(until: "the wrong route is reported") {
        try cluster["n1"].ask("/healthz").text.contains("route 10.8.0.0/16 via 192.0.2.1: cannot install it")
      }
      try cluster.daemon("n1").kill()
      try await has("n1", [])
    }
  }

  @Test("A helper that dies or hangs is replaced, and nothing moves; after 10 s without one, its checks fail")
  func helpers() async throws {
    let file = ClusterFile(interval: "500ms", trackers: ["here": "file: /run/vipd, timeout: 20s"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false) { cluster in
      let node = cluster["n1"]
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      for signal in ["KILL", "STOP"] {
        try await cluster.wait(until: "the helper works") { try cluster.tracker("here", on: "n1").checks ?? 0 > 4 }
        try node.perform("pkill -\(signal) -x vipd-checks")
        try await cluster.wait(until: "a new helper works") { try cluster.tracker("here", on: "n1").checks ?? 0 <= 4 }
        #expect(try node.shell("pgrep -c -x vipd-checks") == "1\n")
      }
      try await cluster.wait(until: "the helper works") { try cluster.tracker("here", on: "n1").checks ?? 0 > 4 }
      #expect(try !cluster.daemon("n1").log.contains("here is down"))

      let begin = ContinuousClock.now
      try node.perform("pkill -STOP -x vipd-launcher; pkill -KILL -x vipd-checks")
      try await cluster.holder(is: "n2")
      #expect(.now - begin >= .seconds(10))
      #expect(try cluster.tracker("here", on: "n1").detail.hasPrefix("the process vipd-checks does not answer"))
      let finding = try cluster.doctor.examine("n1", ["--listen", "0"]).findings.first { $0.subject == "here" }
      #expect(finding?.fix.advice == "vipd's helper could not run the check, so the service itself may be working")
      try node.perform("pkill -CONT -x vipd-launcher")
      try await cluster.allNodesAreHealthy()
    }
  }

  @Test("An edit is reported until it is reloaded, and a rejected one does not break the checks of a new helper")
  func rejectedEdit() async throws {
    let trackers: KeyValuePairs = ["works": "script: [/bin/true], timeout: 20s"]
    try await Cluster.with(ClusterFile(trackers: trackers), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.allNodesAreHealthy()
      try cluster.write(ClusterFile(trackers: trackers, more: ["prempt: false"]))
      try await cluster.awaitStatus(on: "n1", saying: "WARNING", "edited but not reloaded")
      #expect(try cluster["n1"].ask("/v1/reload", method: "POST").status == 422)

      try await cluster.wait(until: "the helper works") { try cluster.tracker("works", on: "n1").checks ?? 0 > 4 }
      try cluster["n1"].perform("pkill -KILL -x vipd-checks")
      try await cluster.wait(until: "it is replaced") { try cluster.tracker("works", on: "n1").checks ?? 0 <= 4 }
      try await cluster.wait(until: "the new one works") { try cluster.tracker("works", on: "n1").checks ?? 0 > 4 }
      #expect(try !cluster.daemon("n1").log.contains("works is down"))

      try cluster.write(ClusterFile(trackers: trackers))
      try await cluster.wait(until: "n2 sees that the edit is undone") {
        try cluster.status("n2").health.problems.isEmpty
      }
    }
  }

  @Test("If no helper can run a script, the check fails after its own timeouts")
  func hangingHelper() async throws {
    let file = ClusterFile(trackers: ["service": "script: [/bin/true]"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("pkill -STOP -x 'vipd-(launcher|checks)'")
      // Other jobs fail after 11 s.
      try await cluster.wait(within: .seconds(9), until: "n2 has taken over") { cluster["n2"].holds(Cluster.address) }
      try cluster["n1"].perform("pkill -CONT -x vipd-launcher")
      try await cluster.allNodesAreHealthy()
    }
  }

  @Test("If the helpers of all nodes hang, the address stays")
  func sharedHang() async throws {
    let file = ClusterFile(trackers: ["service": "script: [/bin/true], timeout: 3s, fall: 1"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      let transitions = try cluster.router(on: "n2").transitions
      for node in ["n1", "n2"] {
        try cluster[node].perform("pkill -STOP -x 'vipd-(launcher|checks)'")
        try await Task.sleep(for: .milliseconds(1200))
      }
      try await cluster.wait(until: "the check fails on n2") { try !cluster.tracker("service", on: "n2").up }
      for node in ["n1", "n2"] { try cluster[node].perform("pkill -CONT -x vipd-launcher") }
      try await cluster.allNodesAreHealthy()
      #expect(try cluster.router(on: "n2").transitions == transitions)
    }
  }

  @Test(
    "A script or an interpreter on a hung share blocks no other script",
    arguments: ["/run/share/check", "/run/interpreted"])
  func hungShare(program: String) async throws {
    let file = ClusterFile(trackers: [
      "share": "script: [\(program)]", "local": "script: [/usr/bin/test, '!', -e, /run/broken]",
    ])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.install("#!/run/share/sh\n", as: "interpreted")
      // A FUSE server that never responds.
      let mount = "mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hung /run/share"
      try node.spawn("sh", ["-ec", "mkdir /run/share; exec 3<>/dev/fuse; \(mount); exec sleep 600"])
      try await eventually("it is mounted") { try node.run("grep", ["hung", "/proc/mounts"]).status.isSuccess }
      try cluster.start("n1")
      try await cluster.wait(until: "the share hangs") { try cluster.tracker("share", on: "n1").timeouts ?? 0 >= 2 }
      try await cluster.wait(until: "the local script passes") { try cluster.tracker("local", on: "n1").up }
      try node.perform("touch /run/broken")
      try await cluster.wait(until: "the local script fails") {
        try cluster.tracker("local", on: "n1").detail.hasPrefix("exit status 1")
      }
    }
  }

  @Test("Without its launcher, vipd hands over and ends with an error, so that it is started again")
  func deadLauncher() async throws {
    let file = ClusterFile(trackers: ["service": "script: [/bin/true]"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("pkill -KILL -x 'vipd-(launcher|checks)'")
      #expect(try await cluster.daemon("n1").wait() == .exited(71))
      try await cluster.holder(is: "n2")
    }
  }

  @Test("The helper does not keep the memory with which it has explained a failed script")
  func memoryAfterFailures() async throws {
    let file = ClusterFile(trackers: [
      "app": "script: [/usr/bin/test, '!', -e, /run/broken], interval: 100ms, timeout: 10s"
    ])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false) { cluster in
      func kibibytes(afterMoreChecks count: Int) async throws -> Int {
        let end = try (cluster.tracker("app", on: "n1").checks ?? 0) + count
        try await cluster.wait(until: "the check has run") { try cluster.tracker("app", on: "n1").checks ?? 0 >= end }
        let usage = try cluster["n1"].shell("cat /proc/$(pgrep -o -x vipd-checks)/status")
        return try #require(usage.firstMatch(of: /RssAnon:\s+(\d+)/).flatMap { Int($0.1) })
      }
      try await cluster.holder(is: "n1")
      let before = try await kibibytes(afterMoreChecks: 10)
      try cluster["n1"].perform("touch /run/broken")
      _ = try await kibibytes(afterMoreChecks: 10)
      try cluster["n1"].perform("rm /run/broken")
      try await cluster.wait(until: "the check passes") { try cluster.tracker("app", on: "n1").up }
      #expect(try await kibibytes(afterMoreChecks: 1) - before < 900)
    }
  }

  @Test("As process 1, vipd leaves no zombies of checks that hang")
  func zombies() async throws {
    let file = ClusterFile(trackers: ["hangs": "script: 'sleep 99 & sleep 99', shell: true, interval: 200ms"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try cluster.start(
        "n1",
        executable: node.script("exec unshare --pid --fork --mount-proc \(Programs.beside("vipd").shellWord) \"$@\""))
      try await cluster.wait(until: "ten checks have timed out") {
        try cluster.tracker("hangs", on: "n1").timeouts ?? 0 >= 10
      }
      #expect(try cluster.status("n1").pid == 1)
      try await cluster.wait(until: "there is no zombie") { try node.shell("pgrep -r Z sleep").isEmpty }
    }
  }
}
