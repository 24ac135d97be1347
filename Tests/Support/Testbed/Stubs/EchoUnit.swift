import Glibc
import TextOutput

/// The echo service as a unit that can fail, with the scripts that daemons use to check and control it.
///
/// The hosts have no systemd, so a script with the name `systemctl` starts and stops the service. Its state is in /run.
public struct EchoUnit {
  /// Passes if the backend works, and the service answers.
  public static let serviceCheckPath = "/usr/local/sbin/check-service"
  /// Passes unless the unit has failed, so also while it is stopped.
  public static let unitCheckPath = "/usr/local/sbin/check-unit"
  public static let systemctlPath = "/usr/local/sbin/systemctl"
  /// Logs its arguments, and does nothing else.
  public static let logScriptPath = "/usr/local/sbin/log-role"
  static let processName = "stub"

  /// Something that only the health check depends on, such as a database.
  enum Backend: String {
    case working, failing, hanging
  }

  private let host: TestbedNode

  public init(on host: TestbedNode) { self.host = host }

  /// Installs the scripts, and starts nothing.
  ///
  /// - Parameters:
  ///   - address: where the check connects to.
  ///   - wrapper: a command that runs the service in another network namespace.
  public func install(checking address: String, wrapper: String = "") throws {
    try host.write(serviceCheck(of: address), toRun: "sbin/check-service")
    try host.write("#!/bin/sh\n[ ! -e /run/service.failed ]\n", toRun: "sbin/check-unit")
    try host.write(systemctl(wrapper: wrapper), toRun: "sbin/systemctl")
    try host.write("#!/bin/sh\necho \"$@\"\n", toRun: "sbin/log-role")
    try host.perform("chmod 755 /run/sbin/*", "mount --bind /run/sbin /usr/local/sbin")
  }

  public func start() throws { try host.perform("systemctl start") }

  func crash() throws {
    try host.signal(SIGKILL, to: Self.processName)
    try host.perform("[ ! -e /run/service.wanted ] || touch /run/service.failed")
  }

  /// Makes each start fail until ``repair()``.
  func preventStarts() throws { try host.write("", toRun: "service.broken") }

  /// Starts the service again unless it was stopped on purpose, as `Restart=always` does.
  func repair() throws { try host.perform("rm -f /run/service.broken", "systemctl recover") }

  func setBackend(_ backend: Backend) throws {
    try host.perform("rm -f /run/backend.*", ": >/run/backend.\(backend)")
  }

  // MARK: - Scripts

  private func serviceCheck(of address: String) -> String {
    """
    #!/bin/bash
    while [ -e /run/backend.\(Backend.hanging) ]; do sleep 0.1; done
    [ ! -e /run/backend.\(Backend.failing) ] && exec 3<>/dev/tcp/\(address)/\(EchoConnection.port) && echo >&3 && read <&3

    """
  }

  /// Like systemd, it does one job at a time.
  private func systemctl(wrapper: String) throws -> String {
    """
    #!/bin/sh
    exec 9>/run/service.lock && flock 9
    control() { \(wrapper) start-stop-daemon --quiet --pidfile /run/service.pid "$@" 9>&-; }
    start() {
      touch /run/service.wanted
      if [ -e /run/service.broken ]; then touch /run/service.failed; exit 1; fi
      rm -f /run/service.failed
      control --start --oknodo --background --make-pidfile --startas \(try Programs.beside("stub").shellWord) -- echo
    }
    stop() { rm -f /run/service.wanted && control --stop --oknodo --retry KILL/5; }
    case $1 in
      start | stop) $1 ;;
      restart) stop && start ;;
      recover) rm -f /run/service.failed; [ ! -e /run/service.wanted ] || start ;;
    esac

    """
  }
}
