// The memory, threads, and CPU time that a daemon uses while nothing fails.

import Glibc
import HostTools
import NetworkTypes
import Testbed

struct Footprint: Sendable, Encodable {
  var contender: Contender
  var setup: Contender.Setup
  var role: Role
  var processes: Int
  var threads: Int
  /// See ``ProcessFamily/residentKiB``.
  var residentKib: Int
  /// The share of one core.
  var processorShare: Double

  enum Role: String, Sendable, Encodable, CaseIterable {
    case holder
    case standby

    var node: String { self == .holder ? "n1" : "n2" }
  }

  /// Not counted: the nodes meet, and the holder repeats its announcements.
  private static let warmUp = Duration.seconds(15)

  /// The contenders run at the same time: on a virtual machine, the cost of waking a thread can double from one minute
  /// to the next.
  static func measure(_ contenders: [Contender], _ setup: Contender.Setup, for duration: Duration) async throws
    -> [Footprint]
  {
    try await withThrowingTaskGroup(of: [Footprint].self) { group in
      for contender in contenders {
        group.addTask(executorPreference: OwnThreadExecutor()) {
          try await Testbed.with { testbed in try await measure(contender, setup, in: testbed, for: duration) }
        }
      }
      let footprints = try await group.reduce([], +)
      return contenders.flatMap { contender in footprints.filter { $0.contender == contender } }
    }
  }

  private static func measure(
    _ contender: Contender, _ setup: Contender.Setup, in testbed: Testbed, for duration: Duration
  ) async throws -> [Footprint] {
    let cluster = try await contender.startCluster(setup, in: testbed)
    let connections = try testbed.client.converse(with: setup.address(), count: setup.connections)
    let requests =
      connections.isEmpty ? nil : try TrafficClient(from: testbed.client, to: setup.address(), period: .milliseconds(2))
    defer { withExtendedLifetime((connections, requests)) {} }
    try await Task.sleep(for: warmUp)

    func family(_ role: Role) throws -> ProcessFamily {
      ProcessFamily(of: try cluster.daemon(role.node).processIdentifier)
    }
    let begin = Instant.now()
    let earlierTimes = try Role.allCases.map { try family($0).processorTime }
    try await Task.sleep(for: duration)
    return try zip(Role.allCases, earlierTimes).map { role, earlierTime in
      let family = try family(role)
      return Footprint(
        contender: contender, setup: setup, role: role, processes: family.members.count, threads: family.threads,
        residentKib: family.residentKiB, processorShare: (family.processorTime - earlierTime) / (.now() - begin))
    }
  }
}

/// A process and all its descendants in `/proc`.
struct ProcessFamily {
  let members: [pid_t]

  init(of ancestor: pid_t) {
    var members = [ancestor]
    var next = 0
    while next < members.count {
      let children = SmallFile.text("/proc/\(members[next])/task/\(members[next])/children") ?? ""
      members += children.split(separator: " ").compactMap { pid_t($0) }
      next += 1
    }
    self.members = members
  }

  var threads: Int { members.reduce(0) { $0 + SmallFile.names(in: "/proc/\($1)/task").count } }

  /// The memory that the processes would need on a host of their own. They run the same program, so its pages count
  /// once. The kernel's own figure (PSS) would also divide those pages among the nodes of this machine.
  var residentKiB: Int {
    let heapsAndStacks = members.map { Self.kibibytes("Pss_Anon:", of: $0) }
    let programs = members.map { Self.kibibytes("Rss:", of: $0) - Self.kibibytes("Anonymous:", of: $0) }
    return heapsAndStacks.reduce(0, +) + (programs.max() ?? 0)
  }

  /// A field of `smaps_rollup`; 0 if the process has ended.
  private static func kibibytes(_ field: String, of process: pid_t) -> Int {
    let lines = SmallFile.text("/proc/\(process)/smaps_rollup")?.split(separator: "\n")
    guard let line = lines?.first(where: { $0.hasPrefix(field) }) else { return 0 }
    return Int(line.filter(\.isNumber)) ?? 0
  }

  /// The CPU time of all processes since they started, with that of the scripts that they have run.
  var processorTime: Duration {
    members.reduce(.zero) { sum, process in sum + Self.ownTime(of: process) + Self.timeOfEndedChildren(of: process) }
  }

  private static func ownTime(of process: pid_t) -> Duration {
    var clock = clockid_t()
    var time = timespec()
    guard clock_getcpuclockid(process, &clock) == 0, clock_gettime(clock, &time) == 0 else { return .zero }
    return Duration(time)
  }

  /// The fields 16 and 17, `cutime` and `cstime`, of proc_pid_stat(5). Field 3 is the first after the name.
  private static func timeOfEndedChildren(of process: pid_t) -> Duration {
    guard let afterName = SmallFile.text("/proc/\(process)/stat")?.split(separator: ")").last else { return .zero }
    let fields = afterName.split(separator: " ").dropFirst(16 - 3).prefix(2)
    let ticks = fields.compactMap { Int($0) }.reduce(0, +)
    return .seconds(ticks) / sysconf(Int32(_SC_CLK_TCK))
  }
}
