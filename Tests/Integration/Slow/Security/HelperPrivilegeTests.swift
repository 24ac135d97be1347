import Configuration
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Which helpers the launcher starts, and the users and groups that they get.
@Suite("Privileges of helpers", .secondTier, .runsClusters, .printsDaemonLogs)
struct HelperPrivilegeTests {
  /// Acts as an attacker who controls vipd: requests a helper on a copy of vipd's socket to the launcher. A helper
  /// sends a heartbeat when it starts, and a launcher that refuses closes the connection.
  private static let helperRequest = """
    import ctypes, os, socket, stat, subprocess, sys
    PIDFD_GETFD = 438
    vipd = int(subprocess.check_output(["pgrep", "--oldest", "--exact", "vipd"]))
    pidfd = os.pidfd_open(vipd)
    copies = [ctypes.CDLL(None).syscall(PIDFD_GETFD, pidfd, int(name), 0) for name in os.listdir(f"/proc/{vipd}/fd")]
    sockets = [socket.socket(fileno=copy) for copy in copies if copy >= 0 and stat.S_ISSOCK(os.fstat(copy).st_mode)]
    [launcher] = [each for each in sockets if each.type == socket.SOCK_SEQPACKET]
    local, remote = socket.socketpair(type=socket.SOCK_SEQPACKET)
    socket.send_fds(launcher, [bytes([int(sys.argv[1])])], [remote.fileno()])
    remote.close()
    local.settimeout(60)
    print("started" if local.recv(4096) else "refused")
    """

  @Test("If the file had no root job at startup, the launcher starts any helper but the root helper")
  func rootHelperWithoutJob() async throws {
    try await Cluster.with(ClusterSupport.ClusterFile(), on: .lan(nodes: 1), services: false) { cluster in
      try await cluster.holder(is: "n1")
      for (index, kind) in HelperKind.allCases.enumerated() {
        let result = try cluster["n1"].run("/usr/bin/python3", ["-c", Self.helperRequest, "\(index)"])
        #expect(result.output == (kind == .root ? "refused\n" : "started\n"), "\(kind.name)")
      }
    }
  }

  @Test(
    "Only vipd-docker gets the group of Docker's socket, and not if that is root's group",
    arguments: [("docker", "vipd,docker"), ("root", "vipd")])
  func groups(socketGroup: String, dockerHelperGroups: String) async throws {
    let file = ClusterSupport.ClusterFile(
      trackers: ["docker": "docker: on, weight: -10", "script": "script: [/bin/true], weight: -10"],
      more: ["notify: [{http: {url: 'http://127.0.0.1/', method: GET}}]"])
    let expectedGroups = ["vipd-docker": dockerHelperGroups, "vipd-checks": "vipd", "vipd-requests": "vipd"]
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.addAccounts()
      try node.perform("install -g \(socketGroup) -m 660 /dev/null /run/docker.sock")
      try cluster.start("n1")
      for (helper, groups) in expectedGroups {
        let process = "$(pgrep --oldest --exact --uid \(helper) \(helper))"
        try await cluster.wait(until: "\(helper) runs as its own user, without capabilities") {
          try node.shell("grep CapPrm /proc/\(process)/status") == "CapPrm:\t0000000000000000\n"
        }
        #expect(try node.shell("ps -o supgrp= \(process)") == groups + "\n", "\(helper)")
      }
    }
  }
}
