// Signals as data from a descriptor, which the VRRP thread reads like everything else.

import CLinux
import ControlAPI
import Glibc
import SystemPackage
import TextOutput

/// A descriptor that is readable when a signal has arrived.
struct SignalDescriptor: Sendable {
  let number: CInt

  /// Receives signals from now on. SIGPIPE is ignored: a client that closes its connection must not end vipd.
  static func open() throws(ControlFailure) -> SignalDescriptor {
    signal(SIGPIPE, SIG_IGN)
    let descriptor = clinux_signals_as_bytes(handled, CInt(handled.count))
    guard descriptor >= 0 else { throw ControlFailure("cannot receive signals: \(systemError(errno))") }
    return SignalDescriptor(number: descriptor)
  }

  /// The signals that vipd handles.
  private static let handled = [SIGTERM, SIGINT, SIGHUP, SIGUSR2]

  /// The next signal that has arrived; nil if there is none.
  func next() -> CInt? {
    var signal: UInt8 = 0
    let count = try? withUnsafeMutableBytes(of: &signal) { try FileDescriptor(rawValue: number).read(into: $0) }
    return count == 1 ? CInt(signal) : nil
  }
}
