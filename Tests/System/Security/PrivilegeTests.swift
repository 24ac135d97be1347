import Glibc
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The privileges of the daemon after its start as root, and those of its scripts, as the kernel reports them.
@Suite("Privileges", .runsClusters, .printsDaemonLogs)
struct PrivilegeTests {
  /// The fields of a `/proc/…/status`.
  private func fields(_ text: String) -> [String: String] {
    let pairs = text.split(separator: "\n").compactMap { line -> (String, String)? in
      let parts = line.split(separator: ":", maxSplits: 1)
      guard parts.count == 2 else { return nil }
      return (String(parts[0]), parts[1].split { $0.isWhitespace }.joined(separator: " "))
    }
    return Dictionary(pairs, uniquingKeysWith: { first, _ in first })
  }

  private static let netAdminAndRaw = "0000000000003000"
  private static let none = "0000000000000000"

  @Test("vipd ignores the kernel's version number, because distributions add features to old kernels")
  func oldKernel() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let path = try cluster["n1"].write(cluster.fileText, toRun: "vipd.yaml")
      try cluster["n1"].spawn(
        "setarch", ["--uname-2.6", Programs.beside("vipd"), "--config", path, "--control", "/run/vipd.sock"])
      try await cluster.wait(until: "n1 holds the address") { cluster["n1"].holds(Cluster.address) }
    }
  }

  @Test("vipd has two capabilities and only its own files; scripts have none; one helper has Docker's group")
  func capabilities() async throws {
    let report = "cat /proc/self/status >/run/report/new && mv /run/report/new /run/report/status"
    let file = ClusterFile(
      trackers: [
        "report": "script: \"\(report)\", shell: true, weight: -10", "docker": "docker: on, weight: -10",
      ])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.require("install", ["-d", "-m", "777", "/run/report"])
      try node.addAccounts()
      try node.require("install", ["-g", "2006", "-m", "660", "/dev/null", "/run/docker.sock"])
      let daemon = try cluster.start("n1")
      try await cluster.wait(until: "n1 is Active, and its script has run") {
        try cluster.router(on: "n1").state == .active && cluster.tracker("report", on: "n1").up
          && !cluster.tracker("docker", on: "n1").pending
      }

      // Read on this machine, because the daemon's files in /proc belong to root.
      let threads = try threadStatuses(of: daemon.processIdentifier)
      #expect(threads.count > 1)
      for thread in threads {
        let fields = fields(thread)
        #expect(fields["Uid"] == "2000 2000 2000 2000")
        #expect(fields["Groups"] == "")
        #expect(fields["CapPrm"] == Self.netAdminAndRaw && fields["CapEff"] == Self.netAdminAndRaw, "\(thread)")
        #expect(fields["CapBnd"] == Self.netAdminAndRaw)
        #expect(fields["CapInh"] == Self.none && fields["CapAmb"] == Self.none)
        #expect(fields["NoNewPrivs"] == "1")
      }

      let script = fields(try node.run("cat", ["/run/report/status"]).output)
      #expect(script["Uid"] == "2004 2004 2004 2004" && script["Groups"] == "2000")
      for set in ["CapInh", "CapPrm", "CapEff", "CapAmb"] { #expect(script[set] == Self.none) }
      #expect(script["NoNewPrivs"] == "1")
      // The script starts without blocked signals.
      #expect(script["SigBlk"] == Self.none)

      func process(_ name: String) throws -> [String: String] {
        fields(try node.run("sh", ["-c", "cat /proc/$(pgrep -o -x \(name))/status"]).output)
      }
      let docker = try process("vipd-docker")
      #expect(docker["Uid"] == "2005 2005 2005 2005" && docker["Groups"] == "2000 2006")
      #expect(try docker["CapPrm"] == Self.none && process("vipd-checks")["CapPrm"] == Self.none)
      // DAC_READ_SEARCH, KILL, SETGID, SETUID, and SETPCAP.
      #expect(try process("vipd-launcher")["CapPrm"] == "00000000000001e4")
      #expect(try !node.run("pgrep", ["-x", "vipd-root"]).status.isSuccess, "it has no job")

      // Every user may read this file, but it is not one of vipd's.
      try node.write(cluster.fileText, toRun: "report/vipd.yaml")
      try node.require("ln", ["-sf", "/run/report/vipd.yaml", "/run/rehearsal/vipd.yaml"])
      let reload = try node.run(Programs.beside("vipctl"), ["reload"]).output
      #expect(reload.contains("permission denied") != daemon.log.contains("Landlock is not available"), "\(reload)")
    }
  }

  @Test("Scripts do not inherit the daemon's descriptors or its environment")
  func inheritance() async throws {
    // A second run would empty the files while the test reads them.
    let report =
      "test ! -e /run/report/done || exit 0; "
      + "ls /proc/self/fd >/run/report/fds; env >/run/report/environment; touch /run/report/done"
    let file = ClusterFile(trackers: ["report": "script: \"\(report)\", shell: true, weight: -10"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.require("install", ["-d", "-m", "777", "/run/report"])
      try cluster.start("n1")
      try await cluster.wait(until: "the script has run") {
        try node.run("test", ["-e", "/run/report/done"]).status.isSuccess
      }
      let descriptors = try node.run("cat", ["/run/report/fds"]).output.split(separator: "\n")
      // Descriptor 3 is the directory that `ls` reads.
      #expect(descriptors == ["0", "1", "2", "3"])
      let environment = try node.run("cat", ["/run/report/environment"]).output
      #expect(environment.contains("VIPD_TRACKER=report") && !environment.contains("HOME=/root"), "\(environment)")
    }
  }

  @Test("Members of the group vipd can read the status; only root and vipd-admin can send commands, which are logged")
  func commands() async throws {
    try await Cluster.with(ClusterFile(trackers: [:]), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.addAccounts()
      let daemon = try cluster.start("n1")
      try await cluster.wait(until: "vipd responds") { (try? cluster.status("n1")) != nil }
      #expect(try node.run("stat", ["--format", "%U:%G %a", "/run/vipd/vipd.sock"]).output == "root:vipd 660\n")

      // Other users cannot run a program from a private clone, or load Swift's libraries from a private home.
      let vipctl = "/run/vipctl"
      try node.require("install", [Programs.beside("vipctl"), vipctl])
      try node.perform("ldd \(vipctl) | grep -o '/.*/swift/linux/[^ ]*' | xargs -d '\\n' install -D -t /run/lib")

      func ask(_ user: String, groups: String, _ command: String) throws -> CommandResult {
        let identity = ["--reuid", user, "--regid", user, groups.isEmpty ? "--clear-groups" : "--groups=\(groups)"]
        return try node.run("setpriv", identity + [vipctl, command], environment: ["LD_LIBRARY_PATH": "/run/lib"])
      }
      #expect(try ask("2001", groups: "", "status").status == .exited(1))
      #expect(try ask("2001", groups: "2000", "status").status.isSuccess)
      let refused = try ask("2001", groups: "2000", "reload")
      #expect(refused.status == .exited(1))
      #expect(
        refused.output.contains("alice may not reload: only root and members of the group vipd-admin may"),
        "\(refused.output)")
      #expect(try ask("2002", groups: "2000,2003", "reload").status.isSuccess)
      for line in ["warning control: alice may not reload", "notice control: bob asked to reload"] {
        try await cluster.wait(until: "n1 logs “\(line)”") { daemon.log.contains(line) }
      }
    }
  }

  private func threadStatuses(of process: pid_t) throws -> [String] {
    let directory = try #require(opendir("/proc/\(process)/task"))
    defer { closedir(directory) }
    var statuses: [String] = []
    while let entry = readdir(directory) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) {
        $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      guard Int(name) != nil, let file = fopen("/proc/\(process)/task/\(name)/status", "r") else { continue }
      defer { fclose(file) }
      var bytes = [UInt8](repeating: 0, count: 8192)
      let count = fread(&bytes, 1, bytes.count, file)
      statuses.append(String(decoding: bytes[..<count], as: UTF8.self))
    }
    return statuses
  }
}
