import Configuration
import Glibc
import HostTools
import NetworkTypes
import Watches

/// The tracker kind `unit`: does a systemd unit have a process? The unit's control group has the unit's main name,
/// and reports immediately when its last process ends. This works even if systemd does not respond.
struct UnitProbe: Probe {
  private let name: String
  private let groups: ControlGroups
  private let files = UnitFiles()
  /// The control group that was found last.
  private var group: String?
  private(set) var changes: ChangeWatch?

  init(name: String, groups: ControlGroups = ControlGroups()) {
    self.name = name
    self.groups = groups
  }

  private var hasExistingGroup: Bool {
    guard let group else { return false }
    return groups.isPopulated(group) != nil
  }

  mutating func check() async -> CheckResult {
    if !hasExistingGroup {
      group = groups.path(of: name) ?? files.mainName(ofAlias: name).flatMap(groups.path)
      // Watch before reading, so that no change is missed. If the group cannot be watched, it is checked once per
      // interval.
      changes = group.flatMap { ChangeWatch.writes(to: groups.events(of: $0)) }
    }
    guard let group, let isPopulated = groups.isPopulated(group) else {
      return CheckResult(.failure, "\(name) is not running: it has no control group in \(groups.root)")
    }
    guard isPopulated else { return CheckResult(.failure, "\(name) is not running: its processes have exited") }
    guard let pid = groups.processes(of: group).first else { return CheckResult(.success, "\(name) runs") }
    return CheckResult(.success, "\(name) runs, pid \(pid)")
  }
}

/// The control groups of version 2, in systemd's layout.
struct ControlGroups: Sendable {
  var root = Self.standardRoot

  /// The mount point of version 2. On hosts that use version 1, systemd mounts version 2 next to it.
  private static let standardRoot =
    access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/unified"

  /// Finds the group of a unit. Searches only slices, because containers choose the names of their own groups.
  func path(of unit: String) -> String? {
    let usual = "\(root)/system.slice/\(unit)"
    if access(usual, F_OK) == 0 { return usual }
    var slices = [root]
    while let slice = slices.popLast() {
      for entry in SmallFile.names(in: slice) {
        if entry == unit { return "\(slice)/\(entry)" }
        if entry.hasSuffix(".slice") { slices.append("\(slice)/\(entry)") }
      }
    }
    return nil
  }

  /// The path of the file that changes when the group gets its first process, or loses its last one.
  func events(of group: String) -> String { "\(group)/cgroup.events" }

  /// Whether the group, or a group below it, has a process. Nil if there is no such group.
  func isPopulated(_ group: String) -> Bool? {
    guard let text = SmallFile.text(events(of: group)) else { return nil }
    return text.split(separator: "\n").contains("populated 1")
  }

  func processes(of group: String) -> [Int] {
    (SmallFile.text("\(group)/cgroup.procs") ?? "").split(separator: "\n").compactMap { Int($0) }
  }
}
