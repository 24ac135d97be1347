import Glibc
import RouterTypes
import Status
import Testbed
import Testing
import TextOutput
import VRRP

/// A host that runs systemd. It boots a complete system in a node of a test bed, so units, packages, and the journal
/// are real. The network is the test bed's.
struct BootedHost: Sendable {
  let node: TestbedNode
  /// The process ID of the host's init, in the node's numbering.
  private let leader: String
  /// The process ID of a program on the node, in this machine's numbering.
  private let nspawn: pid_t
  var name: String { node.name }

  /// The start of a command line that runs a program in the host, from outside of the test bed.
  var entrance: String {
    "nsenter --target \(nspawn) --mount --pid nsenter --target \(leader) --mount --uts --ipc --net --pid"
  }

  /// Boots a host. Its changes to files are lost with the node.
  ///
  /// - Parameter shared: files of this machine that the host sees at the same paths.
  static func boot(_ system: Packages.System = .own, on node: TestbedNode, sharing shared: [String] = []) async throws
    -> BootedHost
  {
    let mounts = """
      set -e
      mkdir -p /run/host
      mount -t tmpfs -o mode=755 tmpfs /run/host
      mkdir /run/host/upper /run/host/work /run/host/root
      mount -t overlay -o lowerdir=\(system.directory),upperdir=/run/host/upper,workdir=/run/host/work overlay /run/host/root
      """
    try node.require("sh", ["-c", mounts])
    return try await start(on: node, in: node.reserveControlGroup("host"), sharing: shared)
  }

  /// Shuts the host down in order, and boots it with the same files. Works once for a node.
  func reboot() async throws -> BootedHost {
    try run("systemctl", "reboot")
    try await eventually(within: .seconds(60), "\(name) shuts down") {
      try !node.run("pgrep", ["-r", "R,S,D", "-x", "systemd-nspawn"]).status.isSuccess
    }
    return try await Self.start(on: node, in: node.reserveControlGroup("rebooted"), sharing: [])
  }

  private static func start(on node: TestbedNode, in group: String, sharing shared: [String]) async throws -> BootedHost
  {
    let script = """
      set -e
      # Its systemd shall find a place of its own in every hierarchy.
      for hierarchy in $(awk '$3 ~ /^cgroup2?$/ { print $2 }' /proc/mounts); do
        mkdir -p "$hierarchy\(group)"
        for file in cpuset.cpus cpuset.mems; do
          [ ! -e "$hierarchy\(group)/$file" ] || cat "$hierarchy/$file" >"$hierarchy\(group)/$file" || true
        done
        # A group has no time for SCHED_RR of its own where the kernel counts that.
        [ ! -e "$hierarchy\(group)/cpu.rt_runtime_us" ] || echo 100000 >"$hierarchy\(group)/cpu.rt_runtime_us"
        echo $$ >"$hierarchy\(group)/cgroup.procs"
      done
      export SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
      exec systemd-nspawn --directory /run/host/root --boot --machine \(node.name) --register=no --keep-unit \
        --capability=CAP_NET_ADMIN,CAP_IPC_LOCK --resolv-conf=off --link-journal=no --console=read-only \
        --bind-ro=\(Packages.directory):/packages \(shared.map { "--bind-ro=\($0)" }.joined(separator: " "))
      """
    let nspawn = try node.spawn("sh", ["-c", script])
    var leader: String?
    try await eventually(within: .seconds(60), "\(node.name) boots") {
      guard nspawn.isRunning else { throw TestbedError("\(node.name) does not boot", cause: nspawn.log) }
      // The host's init, which starts after nspawn.
      leader = try node.run("pgrep", ["-o", "-x", "systemd"]).output.split(separator: "\n").first.map(String.init)
      guard let leader else { return false }
      let host = BootedHost(node: node, leader: leader, nspawn: nspawn.processIdentifier)
      return try host.run("systemctl", "is-active", "multi-user.target").output.hasPrefix("active")
    }
    let host = BootedHost(node: node, leader: try #require(leader), nspawn: nspawn.processIdentifier)
    node.addLogCommand("nsenter --target \(host.leader) --mount --pid journalctl --unit 'vipd*' --output cat")
    return host
  }

  /// Runs a program in the host and waits until it ends.
  @discardableResult
  func run(_ program: String, _ arguments: String...) throws -> CommandResult { try run(program, arguments) }

  func run(_ program: String, _ arguments: [String]) throws -> CommandResult {
    try node.run(
      "nsenter", ["--target", leader, "--mount", "--uts", "--ipc", "--net", "--pid", program] + arguments,
      environment: ["DEBIAN_FRONTEND": "noninteractive"])
  }

  /// Runs a program that must succeed, and returns its output.
  @discardableResult
  func must(_ program: String, _ arguments: String...) throws -> String {
    let result = try run(program, arguments)
    let journal = result.status.isSuccess ? "" : try journal()
    try #require(
      result.status.isSuccess,
      "\(name): \(program) \(arguments.joined(separator: " ")): \(result.output)\n\(journal)")
    return result.output
  }

  /// The end of the journal of vipd's units.
  func journal() throws -> String {
    try run("journalctl", "--unit", "vipd*", "--no-pager", "--lines", "40").output
  }

  func write(_ text: String, to path: String) throws {
    let result = try node.run(
      "nsenter", ["--target", leader, "--mount", "sh", "-c", "mkdir -p \"${1%/*}\" && cat >\"$1\"", "sh", path],
      input: text)
    try #require(result.status.isSuccess, "\(result.output)")
  }

  /// Copies the cluster key to this host, as the guide says. The package must be installed.
  func installKey() throws {
    try write(TestbedKey.text + "\n", to: "/etc/vipd/key")
    try must("sh", "-c", "chown vipd /etc/vipd/key && chmod 600 /etc/vipd/key")
  }

  /// Runs shell commands in /etc/vipd, and then installs the package again, as an upgrade does.
  func upgrade(after change: String) throws -> (hasRestarted: Bool, output: String) {
    let pid = try unit("MainPID")
    let output = try must("sh", "-c", "cd /etc/vipd && \(change) && dpkg --install /packages/*.deb")
    return (try unit("MainPID") != pid, output)
  }

  /// Starts stand-ins for Traefik and dockerd, with which the README's health checks pass. The host must share `stub`.
  func startSwarmStandIns() async throws {
    for port: UInt16 in [80, 443] { try await node.startHTTPService(port: port) }
    try write(EngineState().text, to: "/run/engine/state")
    try must("groupadd", "--force", "docker")
    // The stub closes each connection, which on a socket named docker.sock would mean that dockerd is stopping.
    try must("ln", "-s", "/run/engine.sock", "/run/docker.sock")
    try must(
      "systemd-run", Programs.beside("stub"), "engine", "--socket", "/run/engine.sock", "--state",
      "/run/engine/state")
  }

  func exists(_ path: String) throws -> Bool { try run("test", "-e", path).status.isSuccess }

  /// A property of vipd's unit.
  func unit(_ property: String) throws -> String {
    String(try must("systemctl", "show", "--value", "--property", property, "vipd.service").prefix { $0 != "\n" })
  }

  func status() throws -> NodeStatus {
    try JSON.decode(NodeStatus.self, from: must("vipctl", "status", "--json", "--timeout", "60s").utf8)
  }

  func state() throws -> StateName? { try status().virtualRouters.first?.state }
}
