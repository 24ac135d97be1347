import CLinux
import Glibc
import HostTools

/// Sends notifications to systemd (`Type=notify`). Each is a single datagram, so vipd does not need the library for
/// sd_notify(3).
enum ServiceManager {
  /// The service manager's watchdog; nil if it has none for vipd.
  static var watchdog: Watchdog? {
    func number(_ name: String) -> Int64? { getenv(name).flatMap { Int64(String(cString: $0)) } }
    guard let microseconds = number("WATCHDOG_USEC"), microseconds > 0 else { return nil }
    if let watchedProcess = number("WATCHDOG_PID"), watchedProcess != Int64(getpid()) { return nil }
    return Watchdog(timeout: .microseconds(microseconds)) { notify("WATCHDOG=1") }
  }

  /// Notifies the service manager, if there is one. Never blocks: a lost notification is better than a late
  /// advertisement.
  static func notify(_ state: String) {
    guard let value = getenv("NOTIFY_SOCKET") else { return }
    let path = String(cString: value)
    let isAbstract = path.first == "@"
    guard let address = RawSocketAddress(path: isAbstract ? "\0" + path.dropFirst() : path) else { return }
    let descriptor = socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return }
    defer { close(descriptor) }
    _ = address.withPointer { sendto(descriptor, state, state.utf8.count, CInt(MSG_DONTWAIT | MSG_NOSIGNAL), $0, $1) }
  }
}
