import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Nothing may block the VRRP thread. A call that looks harmless can: SIOCGIFINDEX waits for modprobe.
@Suite("The VRRP thread's system calls", .secondTier, .runsClusters, .printsDaemonLogs)
struct SystemCallTests {
  /// No ioctl is allowed, and nothing that takes a path.
  private static let allowed: Set<Substring> = [
    // The event loop
    "epoll_wait", "epoll_pwait", "timerfd_settime", "read", "write", "clock_gettime", "restart_syscall",
    // Sockets that do not block
    "recvmsg", "recvmmsg", "recvfrom", "sendmsg", "sendmmsg", "sendto", "setsockopt", "getsockopt",
    // Memory, locks, random numbers, and new threads
    "brk", "mmap", "munmap", "mremap", "mprotect", "madvise", "futex", "sched_yield", "getrandom", "getpid", "gettid",
    "clone", "clone3", "rt_sigprocmask",
  ]

  @Test("After the start, the thread makes only the listed calls", .needs(.strace))
  func afterStart() async throws {
    let file = ClusterFile(trackers: ["web": "tcp: '127.0.0.1:80'", "disk": "file: /run/healthy"]).keepingConnections
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      let host = cluster["n1"]
      for node in cluster.testbed.nodes { try node.perform("touch /run/healthy") }
      try await cluster.holder(is: "n1")
      // The VRRP thread is the main thread.
      let tracer = try host.spawn("sh", ["-c", "exec strace -o /run/calls -p $(pgrep --oldest --exact vipd)"])
      try await cluster.wait(until: "strace has attached") {
        try host.run("test", ["-s", "/run/calls"]).status.isSuccess
      }

      for command in ["reload", "drain", "resume"] { try cluster.command(command, on: "n1") }
      try cluster["n2"].perform("rm /run/healthy")
      try await cluster.holder(is: "n1")
      try cluster.testbed.cutLink(of: host)
      try await cluster.holder(is: "n2")
      #expect(tracer.isRunning)

      let calls = try host.run("grep", ["^[a-z].*(", "/run/calls"]).output.split(separator: "\n")
      let forbidden = calls.filter { call in !Self.allowed.contains(call.prefix { $0 != "(" }) }
      #expect(calls.contains { $0.hasPrefix("sendmsg") })
      #expect(forbidden == [])
    }
  }
}
