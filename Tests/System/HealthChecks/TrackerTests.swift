import Glibc
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// Trackers for processes, scripts, and files, and the priorities that follow from their weights.
@Suite("Trackers", .runsClusters, .printsDaemonLogs)
struct TrackerTests {
  /// Runs `body` with a cluster that tracks a `dockerd` on each node. n1 holds the address.
  private func withDocker(
    weight: Int, priorities: [Int] = [200, 150, 100], _ body: (Cluster, NodeProcess) async throws -> Void
  ) async throws {
    var file = ClusterFile(trackers: ["docker": "process: dockerd, weight: \(weight)"])
    file.priorities = priorities
    try await Cluster.with(file) { cluster in
      let processes = try cluster.testbed.nodes.map { try $0.startProcess(named: "dockerd") }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await body(cluster, processes[0])
    }
  }

  @Test("The address moves if a tracked process dies, and returns with the process")
  func process() async throws {
    try await withDocker(weight: -120) { cluster, dockerd in
      #expect(try cluster.tracker("docker", on: "n1").detail.contains("pid"))
      dockerd.kill()
      try await cluster.holder(is: "n2")
      let router = try cluster.router(on: "n1")
      #expect(router.priority == 200 && router.effectivePriority == 80)
      #expect(router.adjustments == [PriorityAdjustment(tracker: "docker", amount: -120)])
      #expect(router.reason.contains("80 (200 − 120 docker)"), "\(router.reason)")
      #expect(try !cluster.tracker("docker", on: "n1").up)
      #expect(try cluster["n1"].ask("/healthz").status == 503)
      try cluster["n1"].startProcess(named: "dockerd")
      try await cluster.holder(is: "n1")
      #expect(try cluster.router(on: "n1").effectivePriority == 200)
    }
  }

  @Test("A stopped process counts as failed")
  func stoppedProcess() async throws {
    try await withDocker(weight: -120) { cluster, dockerd in
      dockerd.suspend()
      try await cluster.holder(is: "n2")
      #expect(try cluster.tracker("docker", on: "n1").detail.contains("stopped"))
      dockerd.resume()
      try await cluster.holder(is: "n1")
    }
  }

  @Test(
    "https: the certificate must be trusted by the host, and must be for the name in the cluster file", .needs(.openssl)
  )
  func https() async throws {
    let tracker = "http: {url: \"https://127.0.0.1:8443/\", host: proxy.example}, interval: 100ms, timeout: 2s"
    try await Cluster.with(ClusterFile(trackers: ["proxy": tracker]), daemons: false) { cluster in
      var servers: [NodeProcess] = []
      for node in cluster.testbed.nodes {
        let script = """
          cd /run
          for name in proxy other; do
            openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=$name -addext subjectAltName=DNS:$name.example \
              -keyout $name.key -out $name.pem || exit
          done
          cat proxy.pem other.pem >authorities.pem
          """
        try #require(node.run("sh", ["-c", script]).status.isSuccess)
        servers.append(try serve("proxy", on: node))
        let daemon = try
          "#!/bin/sh\nSSL_CERT_FILE=/run/authorities.pem exec \(Programs.beside("vipd").shellWord) \"$@\"\n"
        try node.write(daemon, toRun: "trusting/vipd")
        try node.require("chmod", ["755", "/run/trusting/vipd"])
        try cluster.start(node.name, executable: "/run/trusting/vipd")
      }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      servers[0].kill()
      try await servers[0].wait()
      try serve("other", on: cluster["n1"])
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "n1 reports that the certificate is for another name") {
        try cluster.tracker("proxy", on: "n1").detail
          == "127.0.0.1:8443: TLS: the certificate is not for proxy.example"
      }
    }
  }

  /// Serves HTTPS with OpenSSL's own server and the certificate of this name.
  @discardableResult
  private func serve(_ name: String, on node: TestbedNode) throws -> NodeProcess {
    try node.spawn(
      "openssl", ["s_server", "-accept", "8443", "-www", "-cert", "/run/\(name).pem", "-key", "/run/\(name).key"])
  }

  @Test("A weight that is too small moves nothing, but the lower priority is advertised immediately")
  func tooSmall() async throws {
    try await withDocker(weight: -20) { cluster, dockerd in
      let before = try cluster.status("n1").virtualRouters[0].transitions
      dockerd.kill()
      try await cluster.wait(until: "the others receive the lower priority") {
        try cluster.router(on: "n2").activeRouter?.priority == 180
      }
      let sent = try cluster.router(on: "n1").advertisementsSent
      try await cluster.wait(until: "n1 has sent ten more advertisements") {
        try cluster.router(on: "n1").advertisementsSent >= sent + 10
      }
      #expect(try await cluster.holder() == "n1")
      #expect(try cluster.router(on: "n1").transitions == before)
    }
  }

  /// Mounts a file system whose server never responds, and configures a name server that does not exist.
  private static let hang = """
    set -e
    mkdir -p /run/hung
    echo "nameserver 10.0.10.250" >/run/resolv.conf
    mount --bind /run/resolv.conf /etc/resolv.conf
    exec 5<>/dev/fuse
    mount -i -t fuse -o fd=5,rootmode=40000,user_id=0,group_id=0,allow_other none /run/hung
    exec sleep infinity
    """

  @Test("If a name cannot be looked up or a file server hangs, only the trackers that use it fail")
  func hungCalls() async throws {
    let file = ClusterFile(trackers: [
      // The timeout of 1 s is long for a busy machine, but too short for a check that waits behind one that hangs.
      "near": "tcp: \"127.0.0.1:80\", interval: 1s", "far": "tcp: \"db.example:80\", interval: 100ms",
      "hung1": "file: /run/hung/one, interval: 100ms", "hung2": "file: /run/hung/two, interval: 100ms",
      "hung3": "script: [/run/hung/three], interval: 100ms",
    ])
    try await Cluster.with(file, daemons: false) { cluster in
      let node = cluster["n1"]
      let hanging = try node.spawn("sh", ["-c", Self.hang])
      try await cluster.wait(until: "the mount is there") {
        #expect(hanging.isRunning, "\(hanging.log)")
        return try node.run("grep", ["-q", "/run/hung fuse", "/proc/mounts"]).status.isSuccess
      }
      try cluster.start("n1")
      try await cluster.wait(until: "each hanging check has timed out ten times") {
        try ["far", "hung1", "hung2", "hung3"].allSatisfy { try cluster.tracker($0, on: "n1").timeouts ?? 0 >= 10 }
      }
      try await cluster.wait(until: "the working check has run five times") {
        try cluster.tracker("near", on: "n1").checks ?? 0 >= 5
      }
      let near = try cluster.tracker("near", on: "n1")
      #expect(near.up && near.streak == near.checks, "\(near)")
      #expect(try cluster.tracker("hung1", on: "n1").detail.contains("file server"))
      let helper = try node.shell("pgrep --oldest --exact vipd-checks").prefix(while: \.isNumber)
      let children = try node.run("pgrep", ["--parent", String(helper)])
      #expect(children.output.isEmpty, "a process that waits for the share would outlive vipd")
    }
  }

  @Test("The weight in a file also counts after a reload")
  func weightAfterReload() async throws {
    let plain = ClusterFile()
    let weighted = ClusterFile(trackers: ["load": "file: {path: /run/load, holds: weight}"])
    try await Cluster.with(plain) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].write("-120\n", toRun: "load")
      for node in ["n2", "n3"] { try cluster[node].write("0\n", toRun: "load") }
      try cluster.write(weighted)
      for node in cluster.testbed.nodes {
        #expect(try node.run(Programs.beside("vipctl"), ["reload"]).status.isSuccess)
      }
      try await cluster.holder(is: "n2")
      #expect(try cluster.router(on: "n1").effectivePriority == 80)
    }
  }

  @Test("Weight 0: the node does not participate while the tracker is down")
  func zero() async throws {
    try await withDocker(weight: 0) { cluster, dockerd in
      dockerd.kill()
      try await cluster.holder(is: "n2")
      let router = try cluster.router(on: "n1")
      #expect(router.state == .initialize && router.effectivePriority == 200)
      #expect(router.reason.contains("tracker docker is down"), "\(router.reason)")
      try cluster["n1"].startProcess(named: "dockerd")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("Weight 0, down on every node: no node holds the address")
  func zeroEverywhere() async throws {
    try await Cluster.with(ClusterFile(trackers: ["docker": "process: dockerd, weight: 0"])) { cluster in
      for node in ["n1", "n2", "n3"] {
        try await cluster.wait(until: "\(node) does not participate") {
          try cluster.router(on: node).state == .initialize && !cluster.tracker("docker", on: node).up
        }
      }
      #expect(cluster.testbed.holders(of: Cluster.address).isEmpty)
      try cluster["n3"].startProcess(named: "dockerd")
      try await cluster.holder(is: "n3")
    }
  }

  @Test("A positive weight is added while the tracker is up")
  func positive() async throws {
    try await withDocker(weight: 50, priorities: [100, 90, 80]) { cluster, dockerd in
      #expect(try cluster.router(on: "n1").effectivePriority == 150)
      dockerd.kill()
      try await cluster.holder(is: "n2")
      #expect(try cluster.router(on: "n1").effectivePriority == 100)
    }
  }

  @Test("Without weights in the file, the node with the fewest failed trackers holds the address")
  func automaticWeights() async throws {
    var file = ClusterFile(trackers: ["docker": "process: dockerd", "proxy": "process: traefik"])
    file.priorities = nil
    try await Cluster.with(file) { cluster in
      let docker = try cluster.testbed.nodes.map { try $0.startProcess(named: "dockerd") }
      let proxies = try cluster.testbed.nodes.map { try $0.startProcess(named: "traefik") }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      docker[0].kill()
      try await cluster.holder(is: "n2")
      docker[1].kill()
      try await cluster.holder(is: "n3")
      proxies[2].kill()
      try await cluster.holder(is: "n1")
      docker[2].kill()
      proxies[0].kill()
      // There is one failure on n2, and two on each of the other nodes.
      try await cluster.holder(is: "n2")
    }
  }
}

@Suite("Check scripts", .runsClusters, .printsDaemonLogs)
struct ScriptTests {
  /// Writes a script and returns its path. Scripts do not run as root, but may write to its directory.
  private func script(_ name: String, _ lines: String, mode: String = "755", on node: TestbedNode) throws -> String {
    let path = try node.write(lines + "\n", toRun: "checks/\(name)")
    try node.require("chmod", [mode, path])
    try node.require("chmod", ["777", "/run/checks"])
    return path
  }

  @Test("A script's exit status moves the address")
  func exitStatus() async throws {
    let check = "script: [/usr/bin/test, -e, /run/ok], interval: 100ms, timeout: 5s, weight: -120"
    try await Cluster.with(ClusterFile(trackers: ["ok": check]), daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.write("", toRun: "ok")
        try cluster.start(node.name)
      }
      try await cluster.holder(is: "n1")
      try cluster["n1"].require("rm", ["/run/ok"])
      try await cluster.holder(is: "n2")
      #expect(try cluster.tracker("ok", on: "n1").detail.hasPrefix("exit status 1 as user "))
      try cluster["n1"].write("", toRun: "ok")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A tracker changes only after as many results in a row as `rise` and `fall` require")
  func hysteresis() async throws {
    let file = ClusterFile(
      trackers: ["check": "script: [/run/checks/check], interval: 50ms, timeout: 5s, rise: 4, fall: 3, weight: -120"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      // The script counts its runs. It fails two times, later three times, and succeeds otherwise.
      let lines = """
        #!/bin/sh
        n=$(( $(cat /run/checks/n 2>/dev/null || echo 0) + 1 ))
        echo $n >/run/checks/n
        echo run $n
        case $n in 10|11|20|21|22) exit 1 ;; esac
        """
      _ = try script("check", lines, on: cluster["n1"])
      let daemon = try cluster.start("n1")
      try await cluster.wait(until: "30 runs") {
        Int(try cluster["n1"].run("cat", ["/run/checks/n"]).output.dropLast()) ?? 0 >= 30
      }
      let changes = daemon.log.split(separator: "\n").filter { $0.contains("tracker check is") }
      try #require(changes.count == 3, "\(changes)")
      // The first result counts immediately, because the tracker had no state yet.
      #expect(changes[0].contains("is up: exit status 0: “run 1”"), "\(changes[0])")
      #expect(changes[1].contains(/is down: exit status 1 as user \S+: “run 22”/), "\(changes[1])")
      #expect(changes[2].contains("is up: exit status 0: “run 26”"), "\(changes[2])")
    }
  }

  @Test("A script that hangs fails at its timeout, and is killed with all its child processes")
  func hanging() async throws {
    let file = ClusterFile(
      trackers: ["check": "script: [/run/checks/check], interval: 100ms, timeout: 300ms, weight: -120"])
    try await Cluster.with(file, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        _ = try script(
          "check", "#!/bin/sh\n[ -e /run/checks/hang ] || exit 0\nsleep 4000 &\nsleep 4001", on: node)
        try cluster.start(node.name)
      }
      try await cluster.holder(is: "n1")
      try cluster["n1"].write("", toRun: "checks/hang")
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "n1 reports the timeout") {
        try cluster.tracker("check", on: "n1").detail.hasPrefix("timed out after 300ms")
      }
      try cluster["n1"].require("rm", ["/run/checks/hang"])
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "no sleep process is left") {
        try !cluster["n1"].run("pgrep", ["-f", "sleep 400"]).status.isSuccess
      }
    }
  }

  @Test(
    "A script that cannot run counts as failed, and the status shows why",
    arguments: [
      ("missing", nil, "755", "no such file"),
      ("forbidden", "#!/bin/sh", "644", "permission denied"),
      ("headless", "#!/no/such/interpreter", "755", "bad interpreter /no/such/interpreter"),
      ("prose", "exit 0", "755", "not a program"),
      ("crash", "#!/bin/sh\nkill -SEGV $$", "755", "killed by signal 11 (SIGSEGV)"),
    ] as [(String, String?, String, String)])
  func unusable(_ name: String, _ lines: String?, _ mode: String, _ reason: String) async throws {
    let file = ClusterFile(trackers: [
      "check": "script: [/run/checks/\(name)], interval: 200ms, timeout: 5s, weight: -120"
    ])
    try await Cluster.with(file, on: .lan(nodes: 3), services: false, daemons: false) { cluster in
      if let lines { _ = try script(name, lines, mode: mode, on: cluster["n1"]) }
      try cluster.start("n1")
      try await cluster.wait(until: "the check has run") {
        try !cluster.tracker("check", on: "n1").pending
      }
      let tracker = try cluster.tracker("check", on: "n1")
      #expect(!tracker.up)
      #expect(tracker.detail.contains(reason), "\(tracker.detail)")
      #expect(try cluster.router(on: "n1").effectivePriority == 80)
      #expect(try cluster["n1"].ask("/healthz").text.contains(reason))
    }
  }
}
