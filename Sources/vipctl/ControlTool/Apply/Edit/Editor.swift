import Glibc
import HostTools
import TextOutput

/// The admin's editor. While it is open, it owns the terminal and the keys that send signals, as with sudoedit and git.
struct Editor {
  /// It may have options, so a shell reads it.
  let command: String

  init() {
    let chosen: [String] = ["VISUAL", "EDITOR"].compactMap(Admin.variable).filter { !$0.isEmpty }
    command = chosen.first ?? (access("/usr/bin/editor", X_OK) == 0 ? "editor" : "vi")
  }

  /// Returns whether the editor has succeeded.
  func edit(_ path: String) throws -> Bool {
    let actions: [(signal: CInt, action: sigaction)] = [SIGINT, SIGQUIT, SIGTSTP].map { ($0, Self.ignore($0)) }
    defer { for var saved in actions { sigaction(saved.signal, &saved.action, nil) } }
    // The shell must outlast the editor, which may still save its text after a hangup.
    let script: String = "trap : HUP INT QUIT; \(command) \"$1\""
    let shell = try ChildProcess(Admin.command(Self.environment + ["/bin/sh", "-c", script, "sh", path]))
    while Self.waitUntilStopped(shell) { Self.suspend() }
    return try shell.wait() == .exited(0)
  }

  /// The words that give the editor the admin's own `PATH` and temporary directory, which sudo and PAM replace with root's.
  private static var environment: [String] {
    guard Admin.sudoUser != nil else { return [] }
    let paths: [String] = [Admin.variableBeforeSudo("PATH"), Terminal.variable("PATH")].compactMap(\.self)
    let names: [String] = ["TMPDIR", "TEMPDIR", "TMP", "TEMP"]
    let temporary: [String] = names.compactMap { name in Admin.variableBeforeSudo(name).map { "\(name)=\($0)" } }
    return ["env"] + names.flatMap { ["-u", $0] } + ["PATH=\(paths.joined(separator: ":"))"] + temporary
  }

  /// Returns the previous action.
  private static func ignore(_ number: CInt) -> sigaction {
    var previous = sigaction()
    sigaction(number, nil, &previous)
    signal(number, SIG_IGN)
    return previous
  }

  /// Returns false once the process has ended, and does not reap it.
  private static func waitUntilStopped(_ process: ChildProcess) -> Bool {
    var event = siginfo_t()
    while waitid(P_PID, id_t(process.id), &event, WEXITED | WSTOPPED | WNOWAIT) < 0 {
      guard errno == EINTR else { return false }
    }
    return event.si_code == CInt(CLD_STOPPED)
  }

  /// Stops the whole job until the admin continues it. After Control-Z, an editor tries that itself, but it may not
  /// signal the processes of root.
  private static func suspend() {
    kill(0, SIGTSTP)
    // This discards this process's own copy of that signal, which another thread might take at any time.
    signal(SIGTSTP, SIG_IGN)
    // The threads of Swift's pool block all signals.
    var stop = sigset_t()
    sigemptyset(&stop)
    sigaddset(&stop, SIGTSTP)
    pthread_sigmask(SIG_UNBLOCK, &stop, nil)
    signal(SIGTSTP, SIG_DFL)
    raise(SIGTSTP)
    signal(SIGTSTP, SIG_IGN)
    kill(0, SIGCONT)
  }
}
