// exec, and what the new program gets from the one that it replaces: the control socket, which its user may not be able to create
// again, and a few values. It opens everything else itself.

import FailoverNode
import Glibc
import HostTools
import NetworkTypes
import TextOutput
import VRRP
import VRRPWire

struct Succession: Codable, Sendable {
  /// This node's name in the file.
  var node: String
  var startedAt: Instant
  /// Number of in-place upgrades of this process.
  var count: Int
  /// When the old program last advertised.
  var time: Instant
  /// The state of each virtual router. Entering the same state again is not a transition.
  var states: [VRID: StateName]
  /// The checksum forms that peers use. A peer would discard advertisements with another form, and take over.
  var checksums: [VRID: [IPAddress: ChecksumForm]]
  /// The results of the trackers, and the numbers that they have read. Without them, the first advertisements would have another
  /// priority.
  var trackers: [String: Bool]
  var weights: [String: Int]
  /// The file with it may not be readable for the user that vipd runs as.
  var drain: DrainOrder?
  /// The programs that need not run again.
  var followed: Set<String>?

  var predecessor: Predecessor {
    Predecessor(advertised: states.filter { $0.value == .active }.mapValues { _ in time }, checksums: checksums)
  }

  /// Has the number of the socket's descriptor, a space, and the other values as JSON.
  private static let variable = "VIPD_UPGRADE"

  /// What the old program passed on; nil if vipd was started normally. Removes it from the environment, so that child processes do
  /// not inherit it.
  ///
  /// - Returns: The values are nil if this version cannot read them. Then it continues as after a crash.
  static func take() -> (socket: CInt, values: Succession?)? {
    guard let text = getenv(variable).map({ String(cString: $0) }) else { return nil }
    unsetenv(variable)
    let parts = text.split(separator: " ", maxSplits: 1)
    guard parts.count == 2, let socket = CInt(parts[0]) else { return nil }
    _ = fcntl(socket, F_SETFD, FD_CLOEXEC)
    return (socket, try? JSON.decode(Self.self, from: parts[1].utf8))
  }

  /// Replaces this program with the installed version. Returns only if that failed.
  ///
  /// - Returns: Why, and a signal that must still be handled.
  func exec(passing socket: CInt, _ signals: SignalDescriptor) -> (reason: String, signal: CInt?) {
    guard let program = RunningProgram.path("/proc/self"), let values = try? JSON.line(self) else {
      return ("cannot find the installed version", nil)
    }
    guard Privileges.keepAcrossExec() else { return ("cannot keep capabilities: \(systemError(errno))", nil) }
    _ = fcntl(socket, F_SETFD, 0)
    setenv(Self.variable, "\(socket) \(values)", 1)
    // Signals that arrive from now on wait for the new program. One that has already arrived is handled here.
    SignalDescriptor.hold(true)
    let words = CommandLine.arguments.map { strdup($0) }
    let signal = signals.next()
    if signal == nil { execv(program, words + [nil]) }

    let cause = signal == nil ? systemError(errno) : "a signal arrived first"
    SignalDescriptor.hold(false)
    for word in words { free(word) }
    unsetenv(Self.variable)
    _ = fcntl(socket, F_SETFD, FD_CLOEXEC)
    Privileges.clearAmbientCapabilities()
    return ("cannot start \(program): \(cause)", signal)
  }
}
