// Prevents trackers from restarting a dockerd that an admin has stopped. systemd also listens on docker.sock (`docker.socket`),
// and starts dockerd for every new connection after dockerd has closed the socket: while dockerd stops its containers, which
// takes seconds, and while it is stopped.

import Glibc
import HTTPClient
import HostTools
import NetworkTypes
import Synchronization
import Watches

/// Decides whether to connect to dockerd. Each dockerd gets one connection for requests and one for its events, which stay open.
/// When dockerd closes the connection for requests, dockerd is stopping.
final class DockerSocketGuard: Sendable {
  private struct State {
    /// The process that `connection` belongs to.
    var daemon: ProcessStatus?
    var connection = PersistentConnection()
    /// When `connection` was found closed.
    var closedAt: Instant?
    var hasEventStream = false
  }

  static let stopping = ConnectionFailure(reason: "dockerd is stopping", code: ECONNREFUSED)

  /// If dockerd still runs after this time, it closed the connection for another reason.
  private static let maxStopTime = Duration.seconds(120)

  /// Whether /proc shows only vipd's container, and so neither systemd nor dockerd. With `--pid host`, it shows both.
  private static let isHostHidden = SmallFile.text("/proc/1/cmdline")?.contains("/usr/sbin/vipd") == true

  private let path: String
  private let table: ProcessTable
  private let finder: Mutex<DockerdFinder>
  private let state = Mutex(State())

  init(path: String, table: ProcessTable) {
    self.path = path
    self.table = table
    finder = Mutex(DockerdFinder(socket: path, table: table))
  }

  /// The connection for the next request. Nil if systemd cannot start dockerd: then each request uses a new one.
  func connection() throws(ConnectionFailure) -> PersistentConnection? {
    guard mayBeSocketActivated else { return nil }
    return try state.withLock { state throws(ConnectionFailure) in
      guard let daemon = presumedDockerd() else {
        throw ConnectionFailure(
          reason: "dockerd is not running (not connecting to \(path), because systemd would start it)",
          code: ECONNREFUSED)
      }
      if let last = state.daemon, daemon.isSameProcess(as: last) {
        // Without a first connection, dockerd may still be starting, or its socket denies access.
        guard state.connection.isClosed else { return state.connection }
        let closedAt = state.closedAt ?? .now()
        state.closedAt = closedAt
        if .now() - closedAt < Self.maxStopTime {
          guard Self.isHostHidden else { throw Self.stopping }
          throw ConnectionFailure(reason: "dockerd has closed the connection", code: ECONNREFUSED)
        }
      }
      state = State(daemon: daemon)
      return state.connection
    }
  }

  /// Forgets a connection that vipd itself has closed, so that its end is not mistaken for a stop of dockerd.
  func allowNewConnection() {
    state.withLock { $0.connection = PersistentConnection() }
  }

  /// Uses up the one connection for events that each dockerd gets. Returns false if the caller must not connect now.
  func claimEventStream() -> Bool {
    guard mayBeSocketActivated else { return true }
    return state.withLock { state in
      guard !state.connection.isClosed, !state.hasEventStream else { return false }
      state.hasEventStream = true
      return true
    }
  }

  /// The process of this socket's dockerd; nil if it is not running, or if /proc hides it, as in a container.
  func visibleDockerd() -> ProcessStatus? { finder.withLock { try? $0.find() } }

  /// Whether systemd may listen on the socket. A container must assume that.
  private var mayBeSocketActivated: Bool {
    guard path.realPath?.hasSuffix("/docker.sock") == true else { return false }
    return Self.isHostHidden || table.status(of: 1)?.kernelName == Array("systemd".utf8)
  }

  /// dockerd's process; nil if none runs. If /proc cannot show that, returns PID 1 instead, because dockerd may be running.
  private func presumedDockerd() -> ProcessStatus? {
    if Self.isHostHidden { return table.status(of: 1) }
    do {
      return try finder.withLock { try $0.find() }
    } catch {
      return table.status(of: 1)
    }
  }
}
