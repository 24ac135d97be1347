// What a daemon and its helpers use, as the kernel reports it.

import Glibc
import HostTools
import Testbed

/// A process and all its descendants in `/proc`.
struct ProcessFamily {
  private static let pageSize: Int = sysconf(Int32(_SC_PAGESIZE))

  /// A page of a program or a library. Processes that map the same file share it.
  private struct FilePage: Hashable {
    let device: Substring
    let inode: Substring
    let number: Int
  }

  private(set) var members: [pid_t]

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

  /// The members that still run: the daemon and its helpers, without the scripts that ran when the family was listed.
  var survivors: ProcessFamily {
    var family = self
    family.members.removeAll { !Files.exists("/proc/\($0)") }
    return family
  }

  var threads: Int { members.reduce(0) { $0 + SmallFile.names(in: "/proc/\($1)/task").count } }

  /// The memory that the processes would need on a host of their own, where each resident page counts once. The
  /// kernel's own figure (PSS) would also divide the pages of files among the nodes of this machine.
  func residentKiB() throws -> Int {
    let heapsAndStacks = members.map { Self.kibibytes("Pss_Anon:", of: $0) }
    let filePages = Set(try members.flatMap(Self.residentFilePages))
    return heapsAndStacks.reduce(0, +) + filePages.count * Self.pageSize / 1024
  }

  /// A field of `smaps_rollup`; 0 if the process has ended.
  static func kibibytes(_ field: String, of process: pid_t) -> Int {
    let lines = SmallFile.text("/proc/\(process)/smaps_rollup")?.split(separator: "\n")
    guard let line = lines?.first(where: { $0.hasPrefix(field) }) else { return 0 }
    return Int(line.filter(\.isNumber)) ?? 0
  }

  /// See proc_pid_maps(5) and proc_pid_pagemap(5).
  private static func residentFilePages(of process: pid_t) throws -> [FilePage] {
    let presentFilePage: UInt64 = 1 << 63 | 1 << 61
    let entrySize = MemoryLayout<UInt64>.size
    let path = "/proc/\(process)/pagemap"
    let pagemap = try Descriptor(open(path, O_RDONLY | O_CLOEXEC), for: path)
    defer { withExtendedLifetime(pagemap) {} }
    var pages: [FilePage] = []
    for mapping in (SmallFile.text("/proc/\(process)/maps") ?? "").split(separator: "\n") {
      let fields = mapping.split(separator: " ")
      let (device, inode) = (fields[3], fields[4])
      let bounds = fields[0].split(separator: "-").compactMap { Int($0, radix: 16) }
      guard inode != "0", bounds.count == 2, let offset = Int(fields[2], radix: 16) else { continue }
      var entries = [UInt64](repeating: 0, count: (bounds[1] - bounds[0]) / pageSize)
      let size = entries.count * entrySize
      guard pread(pagemap.number, &entries, size, bounds[0] / pageSize * entrySize) == size else {
        throw TestbedError(path, errno: errno)
      }
      for (index, entry) in entries.enumerated() where entry & presentFilePage == presentFilePage {
        pages.append(FilePage(device: device, inode: inode, number: offset / pageSize + index))
      }
    }
    return pages
  }
}
