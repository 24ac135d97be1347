// The memory, threads, and CPU time that an idle daemon uses.

import Glibc
import HostTools
import NetworkTypes
import Testbed

struct Footprint: Sendable, Codable {
  var contender: Contender
  /// In milliseconds.
  var interval: Int
  /// The role in one virtual router.
  var role: Role
  var processes: Int
  var threads: Int
  var residentKiB: Int
  /// Memory that no other process shares.
  var privateKiB: Int
  /// Share of one core, in consecutive periods.
  var processorShares: [Double]

  var processorShare: Double { processorShares.reduce(0, +) / Double(processorShares.count) }

  enum Role: String, Sendable, Codable, CaseIterable {
    case active
    case backup
  }

  enum CodingKeys: String, CodingKey {
    case contender, role, processes, threads
    case interval = "interval_ms"
    case residentKiB = "resident_kib"
    case privateKiB = "private_kib"
    case processorShares = "processor_shares"
  }

  /// Not counted: the nodes meet, and the holder repeats its announcements.
  static let start = Duration.seconds(15)

  /// The length of the periods in `processorShares`.
  static let period = Duration.seconds(10)

  /// All contenders run at the same time: on a virtual machine, the cost of waking a thread can double from one minute to the next.
  static func measure(_ contenders: [Contender], interval: Int, for duration: Duration) async throws -> [Footprint] {
    var clusters: [BenchmarkCluster] = []
    defer { for cluster in clusters { cluster.testbed.close() } }
    var daemons: [Daemon: NodeProcess] = [:]
    for contender in contenders {
      let cluster = try await BenchmarkCluster(contender, .init(interval: interval))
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
          contender: contender, interval: interval, role: role, processes: family.members.count,
          threads: family.threads, residentKiB: family.sum("Rss:"),
          privateKiB: family.sum("Private_Clean:") + family.sum("Private_Dirty:"),
          processorShares: periods.compactMap { $0[daemon] })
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

  /// The sum of a `smaps_rollup` field over all processes, in KiB.
  func sum(_ field: String) -> Int {
    members.reduce(0) { sum, process in
      let lines = (ProcessFiles.text("/proc/\(process)/smaps_rollup") ?? "").split(separator: "\n")
      let line = lines.first { $0.hasPrefix(field) }
      return sum + (line?.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0)
    }
  }

  /// CPU time of all threads since they started, in nanosecond resolution.
  var processorTime: Duration {
    members.reduce(.zero) { sum, process in
      ProcessFiles.names("/proc/\(process)/task").reduce(sum) { sum, thread in
        let text = ProcessFiles.text("/proc/\(process)/task/\(thread)/schedstat") ?? ""
        return sum + .nanoseconds(text.split(separator: " ").first.flatMap { Int64($0) } ?? 0)
      }
    }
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
