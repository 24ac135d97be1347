import CLinux
import Configuration
import ControlAPI
import Glibc
import HostTools
import Synchronization
import SystemPackage
import TextOutput

/// Starts a helper for each connection. With the package, systemd does that (`Accept=yes`). Otherwise vipd forks a
/// launcher before it drops its privileges. The launcher reads nothing but a byte for the kind of helper, with the
/// socket for it.
struct Launcher {
  private static let socketType = CInt(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue)
  /// How long the launcher waits for a killed helper to end.
  private static let killTimeoutMilliseconds: CInt = 1000

  /// Whether the launcher has died, so that vipd ends with an error.
  static let isLost = Atomic(false)

  /// Whether systemd starts the helpers.
  static var usesSystemd: Bool { geteuid() != 0 && access(systemdSocket(.checks), W_OK) == 0 }

  private let program: String
  private let allowsRoot: Bool
  /// The last helper of each kind.
  private var helpers: [HelperKind: Child] = [:]
  private var keptFiles: [HelperKind: KeptFile] = [:]

  private struct Child {
    let pid: pid_t
    let pidfd: FileDescriptor
  }

  /// Returns the function that starts helpers. Unless systemd starts them, this forks the launcher, so the process must
  /// not have other threads yet.
  ///
  /// - Parameter allowsRoot: whether the launcher may start the root helper.
  static func start(allowsRoot: Bool) throws(ControlFailure) -> HelperLink.Connect {
    // The kernel reaps the orphans that come to process 1 of a container.
    signal(SIGCHLD, SIG_IGN)
    if usesSystemd {
      return { kind in askSystemd(for: kind) }
    }
    func failure() -> ControlFailure { ControlFailure("cannot start the launcher: \(systemError(errno))") }
    guard let program = RunningProgram.path, let sockets = socketPair() else { throw failure() }
    let child = clinux_fork()
    guard child >= 0 else { throw failure() }
    if child == 0 {
      dup2(sockets.remote.rawValue, STDIN_FILENO)
      var launcher = Launcher(program: program, allowsRoot: allowsRoot)
      launcher.run()
    }
    try? sockets.remote.close()
    let launcher = sockets.local.rawValue
    return { kind in ask(launcher, for: kind) }
  }

  /// Two connected sockets, one for vipd and one for another process. Nil, with `errno`, if they cannot be created.
  private static func socketPair() -> (local: FileDescriptor, remote: FileDescriptor)? {
    var ends: [CInt] = [0, 0]
    guard socketpair(AF_UNIX, socketType, 0, &ends) == 0 else { return nil }
    return (FileDescriptor(rawValue: ends[0]), FileDescriptor(rawValue: ends[1]))
  }

  private static func systemdSocket(_ kind: HelperKind) -> String { "/run/\(kind.name).sock" }

  private static func askSystemd(for kind: HelperKind) -> CInt? {
    let socket = socket(AF_UNIX, socketType | CInt(SOCK_NONBLOCK.rawValue), 0)
    let address = RawSocketAddress(path: systemdSocket(kind))
    let isConnected = address?.withPointer { connect(socket, $0, $1) } == 0
    if isConnected { return socket }
    close(socket)
    return nil
  }

  private static func ask(_ launcher: CInt, for kind: HelperKind) -> CInt? {
    guard isRunning(launcher) else {
      stopDaemon()
      return nil
    }
    guard let sockets = socketPair() else { return nil }
    let kindIndex = UInt8(HelperKind.allCases.firstIndex(of: kind) ?? 0)
    // If this fails, the connection is closed, as by a helper that has ended.
    clinux_send_descriptor(launcher, kindIndex, sockets.remote.rawValue)
    try? sockets.remote.close()
    return sockets.local.rawValue
  }

  /// Whether the launcher is alive. It never writes, so any event on its socket means that it has ended.
  private static func isRunning(_ launcher: CInt) -> Bool {
    var watched = pollfd(fd: launcher, events: Int16(POLLIN), revents: 0)
    return poll(&watched, 1, 0) <= 0
  }

  /// Makes vipd hand over and stop, so that its supervisor starts it again. vipd has dropped the rights that a new
  /// launcher would need.
  private static func stopDaemon() {
    guard !isLost.exchange(true, ordering: .relaxed) else { return }
    LogOutput.shared.write(
      .critical, "vipd-launcher has exited, so no check or hook can run; vipd stops (start it again)")
    kill(getpid(), SIGTERM)
  }
}

// MARK: - In the launcher

extension Launcher {
  /// Starts a helper for each socket that vipd sends, and exits when vipd has ended.
  private mutating func run() -> Never {
    closefrom(STDERR_FILENO + 1)
    // Ctrl-C is for vipd, which needs its helpers while it stops.
    setsid()
    _ = "vipd-launcher".withCString { prctl_int(PR_SET_NAME, UInt(bitPattern: $0)) }
    clinux_report_crashes("vipd-launcher \(vipdVersion)")
    _ = prctl_int(PR_SET_CHILD_SUBREAPER, 1)
    for name in ["NOTIFY_SOCKET", "WATCHDOG_USEC"] { unsetenv(name) }
    let staysRoot = allowsRoot && geteuid() == 0
    do {
      if !staysRoot { try Privileges.dropForLauncher() }
    } catch {
      _exit(Helper.startFailureStatus)
    }
    var kindIndex: UInt8 = 0
    while true {
      let socket = clinux_receive_descriptor(STDIN_FILENO, &kindIndex)
      guard socket >= 0 else { _exit(0) }
      if kindIndex < HelperKind.allCases.count { replace(HelperKind.allCases[Int(kindIndex)], socket: socket) }
      close(socket)
    }
  }

  private mutating func replace(_ kind: HelperKind, socket: CInt) {
    guard kind != .root || allowsRoot else {
      return LogOutput.shared.write(
        .error, "\(kind.name): the cluster file had no root jobs at startup (restart vipd)")
    }
    if let old = helpers.removeValue(forKey: kind) { killSession(of: old) }
    if keptFiles[kind] == nil { keptFiles[kind] = .inMemory() }
    let pid = clinux_fork()
    guard pid >= 0 else { return }
    if pid == 0 { becomeHelper(kind, socket: socket) }
    helpers[kind] = Child(pid: pid, pidfd: FileDescriptor(rawValue: clinux_open_process(pid)))
  }

  /// Replaces this process with `vipd --helper KIND`, in a session of its own.
  private func becomeHelper(_ kind: HelperKind, socket: CInt) -> Never {
    setsid()
    signal(SIGCHLD, SIG_DFL)
    dup2(socket, STDIN_FILENO)
    keptFiles[kind]?.bequeath()
    let arguments: [String] = [program, "--helper", kind.rawValue] + CommandLine.arguments.dropFirst()
    execv(program, arguments.map { strdup($0) } + [nil])
    LogOutput.shared.write(.error, "\(kind.name): cannot start \(program): \(systemError(errno))")
    _exit(Helper.startFailureStatus)
  }

  /// Kills a helper that hangs, and the programs that it has left.
  private func killSession(of helper: Child) {
    _ = clinux_signal_process(helper.pidfd.rawValue, SIGKILL)
    var end = pollfd(fd: helper.pidfd.rawValue, events: Int16(POLLIN), revents: 0)
    poll(&end, 1, Self.killTimeoutMilliseconds)
    try? helper.pidfd.close()
    // The helper's orphans are children of the launcher now, each with a process group. Daemons have left the session.
    let processes = SmallFile.names(in: "/proc").compactMap { pid_t($0) }
    for process in processes where getsid(process) == helper.pid {
      let isRunningChild = waitpid(process, nil, WNOHANG) == 0
      guard isRunningChild else { continue }
      let group = getpgid(process)
      if group > 1 { kill(-group, SIGKILL) }
    }
  }
}
