import HostTools
import Testbed

/// Counts the CPU time of a daemon, its helpers, and their scripts, in a control group.
///
/// /proc reports the time of ended children in steps of 10 ms, which is as much as ten runs of a trivial script take.
struct ProcessorMeter {
  private let group: String

  init(for family: ProcessFamily, on node: TestbedNode) throws {
    guard let hierarchy = ControlGroups.unified else { throw TestbedError("CPU time", cause: "needs cgroup2") }
    group = hierarchy + (try node.reserveControlGroup("measured"))
    try Files.makeDirectory(group)
    for process in family.members {
      do {
        try Files.write("\(process)", to: "\(group)/cgroup.procs")
      } catch {
        // A script may have ended meanwhile.
        if Files.exists("/proc/\(process)") { throw error }
      }
    }
  }

  /// The CPU time since the meter was created.
  func time() throws -> Duration {
    let path = "\(group)/cpu.stat"
    let line = SmallFile.text(path)?.split(separator: "\n").first { $0.hasPrefix("usage_usec ") }
    guard let line, let microseconds = Int(line.filter(\.isNumber)) else {
      throw TestbedError(path, cause: "has no usage_usec")
    }
    return .microseconds(microseconds)
  }
}
