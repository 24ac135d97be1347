import Glibc
import HostTools

extension TestbedNode {
  /// Freezes processes, as if a virtual machine were paused. Only the clock shows them that they were frozen. The node's kernel still
  /// responds.
  ///
  /// - Parameter pattern: selects processes, as for pgrep(1). Default: all.
  public func freeze(_ pattern: String = ".") async throws {
    guard let hierarchy = ControlGroups.unified else { return try signalAll("STOP") }
    let group = hierarchy + (try reserveControlGroup("frozen"))
    try Files.makeDirectory(group)
    // A process can start others while it is moved. From then on, they are in its group.
    let script = """
      for pass in 1 2 3; do
        for process in $(pgrep "$1"); do
          [ "$process" = 1 ] || [ "$process" = $$ ] || echo "$process" >"$0/cgroup.procs" 2>/dev/null || :
        done
      done
      echo 1 >"$0/cgroup.freeze"
      """
    try require("sh", ["-c", script, group, pattern])
    try await eventually("the processes of \(name) are frozen") {
      (SmallFile.text("\(group)/cgroup.events") ?? "").contains("frozen 1")
    }
  }

  public func thaw() throws(TestbedError) {
    guard let hierarchy = ControlGroups.unified else { return try signalAll("CONT") }
    try Files.write("0", to: hierarchy + (try reserveControlGroup("frozen")) + "/cgroup.freeze")
  }

  /// Starts a process that does nothing, in a control group with this text in its name, as in a container.
  public func startProcess(inControlGroup purpose: String) async throws -> NodeProcess {
    guard let hierarchy = ControlGroups.unified else { throw TestbedError(name, cause: "needs cgroup2") }
    let group = hierarchy + (try reserveControlGroup(purpose))
    try Files.makeDirectory(group)
    let process = try spawn("sh", ["-c", "echo $$ >$0/cgroup.procs && echo moved && exec sleep infinity", group])
    try await eventually("the process is in its group") { process.log.contains("moved") }
    return process
  }

  /// Keeps vipd and its helpers from creating threads and processes, as on a host where a program has leaked them.
  public func exhaustThreads() throws {
    guard let hierarchy = ControlGroups.withTaskLimits else { throw TestbedError(name, cause: "needs cgroup's pids") }
    let group = hierarchy + (try reserveControlGroup("limited"))
    try Files.makeDirectory(group)
    try Files.write("0", to: "\(group)/pids.max")
    try require("sh", ["-c", "for process in $(pgrep vipd); do echo $process >$0/cgroup.procs || exit; done", group])
  }

  /// Reserves a control group, in every hierarchy. The caller creates the group, and the test bed removes it at the end.
  ///
  /// - Returns: its path below the hierarchies' mount points.
  public func reserveControlGroup(_ purpose: String) throws(TestbedError) -> String {
    let group = "/\(ControlGroups.prefix)\(directory.identifier)-\(name)-\(purpose)"
    for hierarchy in ControlGroups.hierarchies.map(\.path) {
      ControlGroups.removeAbandoned(in: hierarchy)
      afterPowerOff { ControlGroups.remove(hierarchy + group) }
    }
    return group
  }
}

/// Control groups of test beds, to freeze processes, and for programs that create groups themselves, such as Docker.
///
/// They are outside the namespaces. Their names say which test bed they belong to, so a later one can remove them if
/// its process was killed.
public enum ControlGroups {
  public static let prefix = "vipd-testbed-"

  /// The mounted hierarchies, of both versions.
  public static var hierarchies: [(path: String, fileSystem: String)] {
    (SmallFile.text("/proc/self/mounts") ?? "").split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
      .filter { $0.count > 2 && $0[2].hasPrefix("cgroup") }.map { ($0[1], $0[2]) }
  }

  /// The hierarchy of version 2. Nil if there is none or it is not writable, as in many containers.
  public static let unified = hierarchies.first { $0.fileSystem == "cgroup2" && access($0.path, W_OK) == 0 }?.path

  /// The hierarchy whose groups have `pids.max`.
  static let withTaskLimits = hierarchies.map(\.path).first { path in
    path.hasSuffix("/pids") || SmallFile.text("\(path)/cgroup.subtree_control")?.contains("pids") == true
  }

  /// Removes the groups of processes that have ended.
  public static func removeAbandoned(in hierarchy: String) {
    for name in SmallFile.names(in: hierarchy) where name.hasPrefix(prefix) {
      let identifier = name.dropFirst(prefix.count).prefix { $0 != "-" }
      if TestbedDirectory.isAbandoned(String(identifier)) { remove("\(hierarchy)/\(name)") }
    }
  }

  /// Removes a group and the groups below it. Killed processes take a moment to leave it, and seconds on a busy machine.
  fileprivate static func remove(_ path: String) {
    var waits = 10_000
    while rmdir(path) != 0, errno == EBUSY, waits > 0 {
      // Does nothing to the group's files, which are removed with it.
      for name in SmallFile.names(in: path) { remove("\(path)/\(name)") }
      usleep(1000)
      waits -= 1
    }
  }
}
