import Glibc
import HostTools
import Watches

/// Finds the dockerd that serves one socket. A host may have several, as with rootless Docker or Docker in Docker.
///
/// By default, each dockerd writes `docker.pid` beside its `docker.sock`, and removes it when it exits. Without that
/// file, the best guess is the oldest dockerd that is not known to be another one.
struct DockerdFinder {
  private let pidFile: String
  private let table: ProcessTable
  /// The last result. It saves a search, which reads a file for every process of the host.
  private var last: ProcessStatus?
  /// The process that the PID file has last named, and the other dockerds that were running beside it.
  private var identified: (daemon: ProcessStatus, others: [ProcessStatus])?

  private static let name = "dockerd"

  init(socket: String, table: ProcessTable) {
    pidFile = socket.replacing(#/\.sock$/#, with: "") + ".pid"
    self.table = table
  }

  /// The current status of the socket's dockerd; nil if it is not running.
  ///
  /// - Throws: If /proc cannot be searched.
  mutating func find() throws(ProcessTableError) -> ProcessStatus? {
    if let daemon = processInPIDFile {
      try identify(daemon)
      last = daemon
      return daemon
    }
    if let last, let present = table.status(of: last.pid), present.isSameProcess(as: last) { return present }
    let others = identified?.others ?? []
    last = try table.processes(.name(Self.name)).first { !others.contains(where: $0.isSameProcess) }
    return last
  }

  private mutating func identify(_ daemon: ProcessStatus) throws(ProcessTableError) {
    if let identified, identified.daemon.isSameProcess(as: daemon) { return }
    let others = try table.processes(.name(Self.name)).filter { $0.pid != daemon.pid }
    identified = (daemon, others)
  }

  /// Nil if the file is missing, or if a dockerd that was killed has left it behind.
  private var processInPIDFile: ProcessStatus? {
    let text = String(decoding: SmallFile.head(pidFile) ?? [], as: UTF8.self)
    guard let pid = pid_t(text.prefix(while: \.isNumber)) else { return nil }
    let process = table.status(of: pid)
    return process?.kernelName == Array(Self.name.utf8) ? process : nil
  }
}
