// The daemon that runs on the nodes of a test bed: vipd, or another one in tests.

import Glibc
import TextOutput

/// How to start a daemon on a node.
public struct DaemonUnderTest: Sendable {
  /// The name of its process.
  public var name: String
  /// Starts the daemon and returns immediately.
  public var start: @Sendable (TestbedNode) throws -> NodeProcess
  /// The path of its configuration file on a node.
  public private(set) var filePath = ""
  /// The text of vipd's cluster file; empty for other daemons.
  public private(set) var clusterFile = ""
  /// What `systemctl restart` sends.
  public private(set) var restartSignal = SIGTERM

  public init(_ name: String, start: @escaping @Sendable (TestbedNode) throws -> NodeProcess) {
    self.name = name
    self.start = start
  }

  /// vipd, with the same file on all nodes. On each node, its control socket is `/run/vipd/vipd.sock`.
  ///
  /// - Parameter executable: Default: the one in the running program's directory.
  public static func vipd(file: String, executable: String? = nil) -> DaemonUnderTest {
    let fileName = "rehearsal/vipd.yaml"
    var daemon = DaemonUnderTest("vipd") { node in
      let path = try node.write(file, toRun: fileName)
      try Files.makeDirectory("\(node.runDirectory)/vipd")
      return try node.spawn(
        executable ?? Programs.beside("vipd"),
        ["--config", path, "--node", node.name, "--control", "/run/vipd/vipd.sock"])
    }
    daemon.filePath = "/run/\(fileName)"
    daemon.clusterFile = file
    daemon.restartSignal = SIGUSR2
    return daemon
  }

  /// keepalived, with a separate configuration for each node.
  public static func keepalived(
    executable: String = "keepalived", _ configuration: @escaping @Sendable (TestbedNode) -> String
  ) -> DaemonUnderTest {
    let fileName = "keepalived.conf"
    var daemon = DaemonUnderTest("keepalived") { node in
      let path = try node.write(configuration(node), toRun: fileName)
      return try node.spawn(
        executable, ["-n", "-l", "-D", "-f", path, "-p", "/run/keepalived.pid", "-r", "/run/keepalived_vrrp.pid"])
    }
    daemon.filePath = "/run/\(fileName)"
    return daemon
  }
}

public enum Programs {
  /// The directory of the running program. `vipd`, `vipctl`, and the tests are in one directory.
  public static func directory() throws(TestbedError) -> String {
    Files.parent(of: try Files.absolutePath("/proc/self/exe")) ?? "/"
  }

  /// The path of a program in ``directory()``.
  public static func beside(_ name: String) throws(TestbedError) -> String {
    let path = "\(try directory())/\(name)"
    guard access(path, X_OK) == 0 else {
      throw TestbedError(path, cause: systemError(errno), remedy: "build or install \(name) in that place")
    }
    return path
  }

  /// The variables that shift a program's clock by the seconds in /run/rehearsal/offset.
  public static func shiftedClockEnvironment() throws(TestbedError) -> [String: String] {
    // LD_PRELOAD cannot name a path with a space.
    [
      "LD_LIBRARY_PATH": try directory(), "LD_PRELOAD": "libShiftedClock.so",
      "VIPD_CLOCK_OFFSET": "/run/rehearsal/offset",
    ]
  }

  /// The same variables as arguments for `env` in a shell script.
  public static func shiftedClockSettings() throws(TestbedError) -> String {
    try shiftedClockEnvironment().map { "\($0.key)=\($0.value.shellWord)" }.joined(separator: " ")
  }

  /// The number in the first line of `PROGRAM --version`, for example 2.2.7.
  public static func version(of program: String) throws(TestbedError) -> String {
    let testbed = try Testbed(TestbedLayout(nodes: [], client: .init("client", [.init(addresses: [])])))
    defer { testbed.close() }
    let line = try testbed.client.run(program, ["--version"]).output.prefix { $0 != "\n" }
    let number = line.split(separator: " ").first { $0.contains(".") } ?? line
    return String(number.trimmingPrefix("v"))
  }
}
