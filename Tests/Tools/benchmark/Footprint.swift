// The memory, threads, and CPU time that an idle daemon uses.

import Glibc
import HostTools
import NetworkTypes
import Testbed

struct Footprint: Sendable, Codable {
  var contender: Contender
  /// In milliseconds.
  var interval: Int
  var checks: Contender.Checks
  /// The role in one virtual router.
  var role: Role
  var processes: Int
  var threads: Int
  /// See ``ProcessFamily/residentKiB``.
  var residentKiB: Int
  /// Share of one core, in consecutive periods.
  var processorShares: [Double]

  var processorShare: Double { processorShares.reduce(0, +) / Double(processorShares.count) }

  enum Role: String, Sendable, Codable, CaseIterable {
    case active
    case backup
  }

  enum CodingKeys: String, CodingKey {
    case contender, checks, role, processes, threads
    case interval = "interval_ms"
    case residentKiB = "resident_kib"
    case processorShares = "processor_shares"
  }

  /// Not counted: the nodes meet, and the holder repeats its announcements.
  static let start = Duration.seconds(15)

  /// The length of the periods in `processorShares`.
  static let period = Duration.seconds(10)

  /// All contenders run at the same time: on a virtual machine, the cost of waking a thread can double from one minute
  /// to the next.
  static func measure(_ contenders: [Contender], _ setup: Contender.Setup, for duration: Duration) async throws
    -> [Footprint]
  {
    var clusters: [BenchmarkCluster] = []
    defer { for cluster in clusters { cluster.testbed.close() } }
    var daemons: [Daemon: NodeProcess] = [:]
    for contender in contenders {
      let cluster = try await BenchmarkCluster(contender, setup)
      clusters.append(cluster)
      daemons[Daemon(contender: contender, role: .active)] = cluster.daemons["n1"]
      daemons[Daemon(contender: contender, role: .backup)] = cluster.daemons["n2"]
    }
    try await Task.sleep(for: start)
    var periods: [[Daemon: Double]] = []
    for _ in 0..<Int((duration / period).rounded(.up)) {
      periods.append(try await ProcessFamily.processorShares(of: daemons, during: period))
    }
    return contenders.flatMap { contender in
      Role.allCases.compactMap { role in
        let daemon = Daemon(contender: contender, role: role)
        guard let family = daemons[daemon].map({ ProcessFamily(of: $0.processIdentifier) }) else { return nil }
        return Footprint(
          contender: contender, interval: setup.interval, checks: setup.checks, role: role,
          processes: family.members.count,
          threads: family.threads, residentKiB: family.residentKiB, processorShares: periods.compactMap { $0[daemon] })
      }
    }
  }

  private struct Daemon: Hashable {
    var contender: Contender
    var role: Role
  }
}

/// A process and all its descendants in `/proc`.
struct ProcessFamily {
  let members: [pid_t]

  init(of ancestor: pid_t) {
    var members = [ancestor]
    var next = 0
    while next < members.count {
      let children = ProcessFiles.text("/proc/\(members[next])/task/\(members[next])/children") ?? ""
      members += children.split(separator: " ").compactMap { pid_t($0) }
      next += 1
    }
    self.members = members
  }

  var threads: Int { members.reduce(0) { $0 + ProcessFiles.names("/proc/\($1)/task").count } }

  /// The memory that the processes would need on a host of their own. They run the same program, so its pages count
  /// once. The kernel's own figure (PSS) would also divide those pages among the nodes of this machine.
  var residentKiB: Int {
    let heapsAndStacks = members.map { Self.kibibytes("Pss_Anon:", of: $0) }
    let programs = members.map { Self.kibibytes("Rss:", of: $0) - Self.kibibytes("Anonymous:", of: $0) }
    return heapsAndStacks.reduce(0, +) + (programs.max() ?? 0)
  }

  /// A field of `smaps_rollup`; 0 if the process has ended.
  private static func kibibytes(_ field: String, of process: pid_t) -> Int {
    let lines = ProcessFiles.text("/proc/\(process)/smaps_rollup")?.split(separator: "\n")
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
    guard let afterName = ProcessFiles.text("/proc/\(process)/stat")?.split(separator: ")").last else { return .zero }
    let fields = afterName.split(separator: " ").dropFirst(16 - 3).prefix(2)
    let ticks = fields.compactMap { Int($0) }.reduce(0, +)
    return .seconds(ticks) / sysconf(Int32(_SC_CLK_TCK))
  }

  /// The share of one core that each node's daemon uses during the next `duration`.
  static func processorShares<Key>(
    of daemons: [Key: NodeProcess], during duration: Duration
  ) async throws -> [Key: Double] {
    func times() -> [Key: Duration] {
      daemons.mapValues { Self(of: $0.processIdentifier).processorTime }
    }
    let begin = Instant.now()
    let before = times()
    try await Task.sleep(for: duration)
    let span = Instant.now() - begin
    return times().merging(before) { $0 - $1 }.mapValues { $0 / span }
  }
}

enum Processors {
  static var count: Int { max(1, Int(sysconf(Int32(_SC_NPROCESSORS_ONLN)))) }
}

private enum ProcessFiles {
  /// Nil if the file cannot be read, for example because the process has ended.
  static func text(_ path: String) -> String? {
    guard let file = fopen(path, "r") else { return nil }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 4096)
    while true {
      let count = fread(&chunk, 1, chunk.count, file)
      guard count > 0 else { return String(decoding: bytes, as: UTF8.self) }
      bytes += chunk[..<count]
    }
  }

  /// The entries whose names are numbers.
  static func names(_ path: String) -> [Int] {
    guard let directory = opendir(path) else { return [] }
    defer { closedir(directory) }
    var names: [Int] = []
    while let entry = readdir(directory) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) {
        $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      if let number = Int(name) { names.append(number) }
    }
    return names
  }
}
