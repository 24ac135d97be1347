// The processes that /proc shows, found by name.

import CLinux
import Configuration
import Glibc
import HostTools
import NetworkTypes
import TextOutput

/// How a tracker recognizes its processes: by name, or by a part of the command line.
public typealias ProcessMatch = ClusterConfiguration.ProcessCheck.Match

extension ProcessMatch {
  /// The words that follow "no process" in a message: `named nginx`.
  public var description: String {
    switch self {
    case .name(let name): "named \(name)"
    case .commandLine(let text): "with \(ProgramOutput.quoted(text)) in its command line"
    }
  }
}

/// The part of /proc/PID/stat that trackers use.
public struct ProcessStatus: Sendable, Hashable {
  public enum State: Sendable, Hashable {
    case running
    /// Stopped by SIGSTOP, or by Ctrl-Z in a terminal.
    case stopped
    /// Ended, and not yet collected by its parent.
    case zombie
  }

  public let pid: pid_t
  /// The name that the kernel has for the process, as `stat` writes it.
  public let kernelName: [UInt8]
  public let state: State
  /// When the process started, in clock ticks since boot. Distinguishes the process from a later one with the same pid.
  public let startTime: UInt64

  /// Positions in `stat`, counted from 0 after the name. In proc_pid_stat(5), they have the numbers 3, 20, and 22.
  private enum Field {
    static let state = 0
    static let threadCount = 17
    static let startTime = 19
  }

  /// Parses the text of `stat`: `812 (dockerd) S 1 812 …`. proc_pid_stat(5)
  public init?(pid: pid_t, stat: some Collection<UInt8>) {
    // The name may contain spaces and parentheses, so it ends at the last parenthesis.
    let text = Array(stat)
    guard let open = text.firstIndex(of: UInt8(ascii: "(")), let close = text.lastIndex(of: UInt8(ascii: ")")),
      open < close
    else { return nil }
    let fields = text[(close + 1)...].split { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\n") }
    guard fields.count > Field.startTime, let letter = fields[Field.state].first,
      let threads = Int(String(decoding: fields[Field.threadCount], as: UTF8.self)),
      let start = UInt64(String(decoding: fields[Field.startTime], as: UTF8.self))
    else { return nil }
    self.pid = pid
    kernelName = Array(text[(open + 1)..<close])
    startTime = start
    state =
      switch letter {
      // A process whose first thread has ended still runs if it has other threads.
      case UInt8(ascii: "Z"): threads > 1 ? .running : .zombie
      case UInt8(ascii: "X"), UInt8(ascii: "x"): .zombie
      case UInt8(ascii: "T"): .stopped
      // Running, sleeping, waiting for I/O, or stopped briefly by a tracer.
      default: .running
      }
  }

  /// The time since the process started, in whole seconds. Nil if the start time is in the future.
  public var age: Duration? {
    let ticksPerSecond = UInt64(max(1, sysconf(CInt(_SC_CLK_TCK))))
    let now = UInt64(Instant.now().sinceBoot.components.seconds)
    let start = startTime / ticksPerSecond
    return now >= start ? .seconds(Int64(now - start)) : nil
  }

  fileprivate func isOlder(than other: ProcessStatus) -> Bool {
    (startTime, pid) < (other.startTime, other.pid)
  }

  /// Whether both describe one process under one name, and not two processes that had the same pid.
  public func isSameProcess(as other: ProcessStatus) -> Bool {
    pid == other.pid && startTime == other.startTime && kernelName == other.kernelName
  }
}

/// Why /proc could not be searched.
public struct ProcessTableError: Error, Hashable {
  public let reason: String
}

/// The processes in a mounted proc file system.
public struct ProcessTable: Sendable {
  /// The kernel keeps only this part of a process's name, and `pgrep -x` and `ps -C` compare only that. TASK_COMM_LEN
  /// of the kernel's sched.h, less the terminating zero.
  private static let maxKernelNameLength = 15

  /// The mount point.
  public let path: String

  public init(path: String = "/proc") { self.path = path }

  private func allPIDs() -> [pid_t] { SmallFile.names(in: path).compactMap { pid_t($0) } }

  /// All matching processes except this one, oldest first. Reads a small file for every process of the host: about 5 µs
  /// each.
  ///
  /// - Throws: If the file system cannot be read, or if nothing matches and other users' processes are hidden.
  public func processes(_ match: ProcessMatch) throws(ProcessTableError) -> [ProcessStatus] {
    let pids = allPIDs()
    guard !pids.isEmpty else {
      guard access(path, R_OK) == 0 else { throw .init(reason: "cannot read \(path): \(systemError(errno))") }
      throw .init(reason: "\(path) shows no process: proc is not mounted there")
    }
    var isHidden = false
    var matching: [pid_t] = []
    for pid in pids where pid != getpid() {
      guard let isMatch = matches(match, pid) else {
        if errno == EACCES || errno == EPERM { isHidden = true }
        continue
      }
      if isMatch { matching.append(pid) }
    }
    let found = matching.compactMap(status)
    // PID 1 always exists. If it cannot be read, /proc hides processes.
    if found.isEmpty, isHidden || status(of: 1) == nil {
      throw .init(
        reason: "no process \(match.description) is visible: \(path) hides other users' processes (hidepid)")
    }
    return found.sorted { $0.isOlder(than: $1) }
  }

  /// The oldest living process whose control group has this text in its path. Reads a small file for every process of
  /// the host.
  public func oldestProcess(inControlGroup name: String) -> ProcessStatus? {
    let members = allPIDs().filter { pid in
      SmallFile.text("\(path)/\(pid)/cgroup")?.contains(name) == true
    }
    let living = members.compactMap(status).filter { $0.state != .zombie }
    return living.min { $0.isOlder(than: $1) }
  }

  /// The current status of a process; nil if there is no such process.
  public func status(of pid: pid_t) -> ProcessStatus? {
    SmallFile.kernelHead("\(path)/\(pid)/stat").flatMap { ProcessStatus(pid: pid, stat: $0) }
  }

  /// Whether this process can use the pids in system calls. It cannot if the proc file system belongs to another PID
  /// namespace.
  public var isInOwnPIDNamespace: Bool { target(ofLink: "self") == Array(String(getpid()).utf8) }

  /// Whether a process matches. Nil, with `errno`, if the process cannot be read.
  private func matches(_ match: ProcessMatch, _ pid: pid_t) -> Bool? {
    switch match {
    case .name(let name):
      let name = Array(name.utf8)
      guard let line = SmallFile.kernelHead("\(path)/\(pid)/comm") else { return nil }
      let kernelName = line.dropLast()
      guard kernelName.elementsEqual(name.prefix(Self.maxKernelNameLength)) else { return false }
      return name.count <= Self.maxKernelNameLength || hasLongName(name, pid)
    case .commandLine(let text):
      // The command line is empty for kernel threads, and for processes that have ended.
      guard let words = SmallFile.kernelHead("\(path)/\(pid)/cmdline") else { return nil }
      let line = Array(words.split(separator: 0).joined(separator: [UInt8(ascii: " ")]))
      return clinux_contains(line, line.count, text, text.utf8.count)
    }
  }

  /// Whether a long name is the base name of the executable, of `argv[0]`, or of `argv[1]`: a script's path after its
  /// interpreter. Only root and the process's own user can read the path of the executable.
  private func hasLongName(_ name: [UInt8], _ pid: pid_t) -> Bool {
    let words = SmallFile.kernelHead("\(path)/\(pid)/cmdline") ?? []
    let arguments = words.split(separator: 0, maxSplits: 2, omittingEmptySubsequences: false).prefix(2)
    let executable = target(ofLink: "\(pid)/exe")[...]
    return (arguments + [executable]).contains { path in
      let baseName = path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).last
      return baseName == name[...]
    }
  }

  /// The target of a symbolic link below the mount point; empty if the link cannot be read.
  private func target(ofLink link: String) -> [UInt8] {
    var target = [CChar](repeating: 0, count: Int(PATH_MAX))
    let length = readlink("\(path)/\(link)", &target, target.count)
    return target.prefix(max(0, length)).map(UInt8.init(truncatingIfNeeded:))
  }
}
