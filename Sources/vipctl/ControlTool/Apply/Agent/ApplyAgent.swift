import Configuration
import ConfigurationFiles
import ControlAPI
import Doctor
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import Peers
import Status
import TextOutput

/// One node's part in `vipctl apply`: a transaction on its cluster file.
final class ApplyAgent {
  private static let statusTimeout: Duration = .seconds(10)

  /// The host at the time when the lock was taken.
  private(set) var before = HostState()
  private let addresses: Set<IPAddress> = HostInterface.ownAddresses
  private let files: NodeFiles
  private let login: String
  private let client: ControlClient
  private var change: ApplyRequest.Change?
  /// Whether ``restore()`` has anything to do.
  private var isInstalled: Bool = false
  private var recheck: Duration?

  init(path: String, author: Author?) async throws {
    login = author?.login ?? Admin.login
    files = try NodeFiles(path: path, author: author)
    let outcome: ClusterFile.Outcome? = files.original.map { ClusterFile.parse(bytes: $0, fileName: path) }
    // An edit that was never reloaded may name another socket.
    let standard: String = ClusterConfiguration.Control.standardSocket
    let sockets: [String] = [Terminal.variable("VIPD_SOCKET"), outcome?.controlSocket].compactMap(\.self)
    let socket: String? = sockets.first { access($0, F_OK) == 0 }
    client = ControlClient(endpoint: .unix(path: socket ?? standard), timeout: Self.statusTimeout)

    before = try await observe()
    before.fileAge = files.age
    guard let file = outcome?.configuration else { return }
    before.membership = Membership(of: file, onHostWith: Set(addresses.map(\.description)))
    if FileTrust().problem(with: path) == nil { before.file = files.original }
  }

  func perform(_ request: ApplyRequest) async throws -> ApplyResponse {
    switch request {
    case .becomeRoot, .open, .heartbeat: throw CommandFailure("the node is open already")
    case .readFile: return .contents(try trustedFile())
    case .readKey: return .contents(try NodeFiles.key())
    case .stage(let change): return .trial(try await stage(change))
    case .observe(let asksForRecheck): return .host(try await observe(asksForRecheck: asksForRecheck))
    case .install(let key): try await install(adding: key)
    case .restore: try await restore()
    case .commit:
      if isInstalled { files.commit(keepingOriginal: files.original != change?.file) }
      isInstalled = false
    }
    return .done
  }

  /// Undoes what was not committed. Nobody may be left to tell, so a failure goes to the system's log.
  func finish() async {
    do {
      try await restore()
    } catch {
      withVaList([]) { vsyslog(LOG_ERR, "vipctl apply: the rollback has failed (see `vipctl status`)", $0) }
    }
  }

  /// The file names hosts to log in to, and programs to run as root.
  private func trustedFile() throws -> [UInt8] {
    guard let file = files.original else { throw CommandFailure("there is no \(files.path) (see `vipctl init`)") }
    if let problem = FileTrust().problem(with: files.path) { throw CommandFailure(problem) }
    return file
  }

  private func observe(asksForRecheck: Bool = false) async throws -> HostState {
    var host = HostState(
      digest: try files.read().map(ClusterFile.digest), keyFingerprint: NodeFiles.keyFingerprint)
    guard let status = try await status() else { return host }
    if asksForRecheck {
      recheck = status.uptime
      try await client.requestRecheck()
    }
    host.daemon = DaemonState(status, recheck: recheck)
    return host
  }

  /// Nil if vipd is not running.
  private func status() async throws -> NodeStatus? {
    do {
      return try await client.status()
    } catch {
      if case .unreachable(_, let code) = error, code == ENOENT || code == ECONNREFUSED { return nil }
      throw error
    }
  }

  /// A client that gives up together with the admin's vipctl, because the agent does not notice that while it waits.
  private func client(for change: ApplyRequest.Change) -> ControlClient {
    ControlClient(endpoint: client.endpoint, timeout: client.timeout, longTimeout: change.timeLimit)
  }

  private func stage(_ change: ApplyRequest.Change) async throws -> Trial {
    guard !isInstalled else { throw CommandFailure("a file is installed already") }
    let localOnly: [IPAddress: String] = HostInterface.all().localOnlyAddresses
    let file: ClusterConfiguration = try ClusterFile.parse(
      bytes: change.file, fileName: files.path, localOnly: localOnly
    ).get()
    var trial = Trial(brokenScripts: brokenScripts(in: file))
    self.change = change
    if change.isFirst, let start = FirstStart(with: file) {
      let old: ClusterConfiguration? = files.original.flatMap {
        ClusterFile.parse(bytes: $0, fileName: "").configuration
      }
      // As in a reload, a host that cannot ask the network refuses nothing.
      let inUse: [String] = (try? start.addressesInUse()) ?? []
      let remedy: String = "correct the address; if that host gives it up before you start vipd, add `--force`"
      trial.addressRefusals = inUse.map { "\($0) (\(remedy))" } + start.addressesOutside(since: old)
    }
    guard before.daemon != nil else { return trial }
    try files.stage(change.file)
    defer { files.removeStaged() }
    do throws(ClientFailure) {
      let request = ReloadRequest(isDryRun: true, isForced: change.isForced, isStaged: true, expectsKey: change.getsKey)
      trial.plan = try await client(for: change).reload(request).plan
    } catch {
      guard case .notApplied(_, let plan) = error else { throw error }
      trial.plan = plan
    }
    return trial
  }

  /// A trial runs only the health checks, and only a running vipd makes one. A hook would fail at the next change of role.
  private func brokenScripts(in file: ClusterConfiguration) -> [String] {
    func scripts(in file: ClusterConfiguration?) -> [ClusterConfiguration.Script] {
      guard let file, let node = try? file.node(holding: addresses) else { return [] }
      return file.scripts(on: node.name).filter { !$0.isTracker || before.daemon == nil }
    }
    let running: [UInt8]? = before.isFileInEffect ? files.original : nil
    let known: [ClusterConfiguration.Script] = scripts(
      in: running.flatMap { ClusterFile.parse(bytes: $0, fileName: "").configuration })
    let new: [ClusterConfiguration.Script] = scripts(in: file).filter { script in
      !known.contains { $0.command == script.command && $0.user == script.user }
    }
    return new.compactMap { ScriptValidation($0.command, user: $0.user).problem }.uniqued
  }

  private func install(adding key: [UInt8]?) async throws {
    guard let change, !isInstalled else { throw CommandFailure("no file is staged") }
    let now: HostState = try await observe()
    guard now.digest == before.digest, now.daemon?.digest == before.daemon?.digest else {
      throw CommandFailure("it has got another file since the trial")
    }
    isInstalled = true
    if let key { try files.addKey(key) }
    try files.install(change.file)
    guard before.daemon != nil else { return }
    _ = try await client(for: change).reload(ReloadRequest(isForced: change.isForced, author: login))
  }

  /// Restores what vipd ran, and what was on disk. The two differ if the admin has edited the node's file in place.
  private func restore() async throws {
    guard isInstalled else { return }
    isInstalled = false
    try files.restore()
    try await restoreRunningFile()
  }

  private func restoreRunningFile() async throws {
    guard let old = before.daemon, let now = try await observe().daemon else { return }
    guard now.digest != old.digest || now.keyFingerprint != old.keyFingerprint || before.isFileInEffect else { return }
    if before.isFileInEffect { return try await reloadOldFile() }
    guard let running = change?.runningFile, ClusterFile.digest(of: running) == old.digest else {
      throw CommandFailure("no node has a copy of the file that it ran")
    }
    try files.install(running)
    do {
      try await reloadOldFile()
    } catch {
      try files.restore()
      throw error
    }
    try files.restore()
  }

  private func reloadOldFile() async throws {
    _ = try await client.reload(ReloadRequest(isForced: true, isRollback: true, author: login))
  }
}

extension HostInterface {
  static var ownAddresses: Set<IPAddress> { Set(all().flatMap(\.addresses).map(\.ip)) }
}
