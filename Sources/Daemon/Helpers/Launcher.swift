// Starts a helper for each connection. With the package, systemd does that (`Accept=yes`). Otherwise vipd forks a launcher before it drops
// its privileges. The launcher reads nothing but a byte for the kind of helper, with the socket for it.

import CLinux
import ControlAPI
import Glibc
import HostTools
import Synchronization
import TextOutput

struct Launcher {
  private static let socketType = CInt(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue)

  /// Whether the launcher has died, so that vipd ends with an error.
  static let isLost = Atomic(false)

  private let program: String
  private let allowsRoot: Bool
  /// The last helper of each kind. The descriptor is a pidfd.
  private var helpers: [HelperKind: (id: pid_t, descriptor: CInt)] = [:]

  /// Call this before any thread exists.
  ///
  /// - Parameter allowsRoot: whether the cluster file has something that runs as root.
  static func start(allowsRoot: Bool) throws(ControlFailure) -> HelperLink.Connect {
    // The kernel reaps the orphans that come to process 1 of a container.
    signal(SIGCHLD, SIG_IGN)
    if geteuid() != 0, access(systemdSocket(.checks), W_OK) == 0 { return { askSystemd(for: $0) } }
    var ends: [CInt] = [0, 0]
    guard let program = RunningProgram.path,
      socketpair(AF_UNIX, socketType, 0, &ends) == 0,
      case let child = clinux_fork(), child >= 0
    else { throw ControlFailure("cannot start the launcher: \(systemError(errno))") }
    if child == 0 {
      dup2(ends[1], STDIN_FILENO)
      var launcher = Launcher(program: program, allowsRoot: allowsRoot)
      launcher.run()
    }
    close(ends[1])
    return { [launcher = ends[0]] in ask(launcher, for: $0) }
  }

  private static func systemdSocket(_ kind: HelperKind) -> String { "/run/\(kind.name).sock" }

  private static func askSystemd(for kind: HelperKind) -> CInt? {
    let socket = socket(AF_UNIX, socketType | CInt(SOCK_NONBLOCK.rawValue), 0)
    if RawSocketAddress(path: systemdSocket(kind))?.withPointer({ connect(socket, $0, $1) }) == 0 { return socket }
    close(socket)
    return nil
  }

  private static func ask(_ launcher: CInt, for kind: HelperKind) -> CInt? {
    guard isRunning(launcher) else {
      stopDaemon()
      return nil
    }
    var ends: [CInt] = [0, 0]
    guard socketpair(AF_UNIX, socketType, 0, &ends) == 0 else { return nil }
    // If this fails, the connection is closed, as by a helper that has ended.
    clinux_send_descriptor(launcher, UInt8(HelperKind.allCases.firstIndex(of: kind) ?? 0), ends[1])
    close(ends[1])
    return ends[0]
  }

  /// The launcher never writes, so any event on its socket is its end.
  private static func isRunning(_ launcher: CInt) -> Bool {
    var watched = pollfd(fd: launcher, events: Int16(POLLIN), revents: 0)
    return poll(&watched, 1, 0) <= 0
  }

  /// vipd has dropped the rights that a new launcher would need. So it hands over, and its supervisor starts it again.
  private static func stopDaemon() {
    guard !isLost.exchange(true, ordering: .relaxed) else { return }
    LogOutput.shared.write(
      .critical, "vipd-launcher has ended, so no check or hook can run; vipd stops (start it again)")
    kill(getpid(), SIGTERM)
  }
}

// MARK: - In the launcher

extension Launcher {
  /// Ends with vipd.
  private mutating func run() -> Never {
    closefrom(3)
    // Ctrl-C is for vipd, which needs its helpers while it stops.
    setsid()
    _ = "vipd-launcher".withCString { prctl_int(PR_SET_NAME, UInt(bitPattern: $0)) }
    _ = prctl_int(PR_SET_CHILD_SUBREAPER, 1)
    for name in ["NOTIFY_SOCKET", "WATCHDOG_USEC"] { unsetenv(name) }
    guard allowsRoot && geteuid() == 0 || (try? Privileges.dropForLauncher()) != nil else { _exit(71) }
    var number: UInt8 = 0
    while case let socket = clinux_receive_descriptor(STDIN_FILENO, &number), socket >= 0 {
      if number < HelperKind.allCases.count { replace(HelperKind.allCases[Int(number)], socket: socket) }
      close(socket)
    }
    _exit(0)
  }

  private mutating func replace(_ kind: HelperKind, socket: CInt) {
    guard kind != .root || allowsRoot else {
      return LogOutput.shared.write(
        .error, "\(kind.name): the cluster file had nothing for root at the start (restart vipd)")
    }
    if let old = helpers[kind] { killSession(of: old) }
    let child = clinux_fork()
    guard child == 0 else { return helpers[kind] = child > 0 ? (child, clinux_open_process(child)) : nil }
    setsid()
    signal(SIGCHLD, SIG_DFL)
    dup2(socket, STDIN_FILENO)
    execv(
      program, ([program, "--helper", kind.rawValue] + CommandLine.arguments.dropFirst()).map { strdup($0) } + [nil])
    LogOutput.shared.write(.error, "\(kind.name): cannot start \(program): \(systemError(errno))")
    _exit(71)
  }

  /// Kills a helper that hangs, and the programs that it has left.
  private func killSession(of helper: (id: pid_t, descriptor: CInt)) {
    _ = clinux_signal_process(helper.descriptor, SIGKILL)
    var end = pollfd(fd: helper.descriptor, events: Int16(POLLIN), revents: 0)
    poll(&end, 1, 1000)
    close(helper.descriptor)
    // Its orphans are children of the launcher now, each with a process group. Daemons have left the session.
    for process in SmallFile.names(in: "/proc").compactMap({ pid_t($0) }) where getsid(process) == helper.id {
      if waitpid(process, nil, WNOHANG) == 0, case let group = getpgid(process), group > 1 { kill(-group, SIGKILL) }
    }
  }
}
