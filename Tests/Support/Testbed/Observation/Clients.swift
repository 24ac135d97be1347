import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// The clients that count what a fault breaks: ten busy and ten idle connections that stay open, and 20 new connections
/// a second.
///
/// A busy connection that breaks is opened again, so that a second move counts too. An idle one is not. Otherwise a
/// daemon that tells idle clients of a loss would look worse than one that leaves them in the dark.
public final class Clients: Sendable {
  /// How many connections stay open: half of them busy, and half idle.
  public static let openConnections = 20

  private enum Phase {
    case running
    /// No connection is opened any more, and the others come to their end.
    case finishing
    case ended(TestbedError?)
  }

  private let phase = Mutex(Phase.running)
  private let latestRecord = Mutex(ClientRecord(time: .now()))

  /// Starts the clients on a thread of their own, which ends with their host at the latest.
  ///
  /// - Parameter opensNewConnections: false for only those that stay open.
  public init(on host: TestbedNode, to addresses: [String], opensNewConnections: Bool = true) throws {
    let namespaces = try host.living()
    let servers = addresses.compactMap { RawSocketAddress($0, port: EchoConnection.port) }
    let thread = try startThread(named: "clients") { [self] in
      // Real clients do not compete with the daemons for a processor.
      HostThread.becomeRealTime(priority: 1)
      do throws(TestbedError) {
        guard namespaces.enterNetwork() == 0 else { throw TestbedError("clients", errno: errno) }
        try run(ConnectionPool(servers, opensNewConnections: opensNewConnections))
        phase.withLock { $0 = .ended(nil) }
      } catch {
        phase.withLock { $0 = .ended(error) }
      }
    }
    host.beforePowerOff { [self] in
      phase.withLock { $0 = .ended(nil) }
      thread.join()
    }
  }

  /// Opens only the connections that stay open, and returns when each has had an answer.
  public static func connected(on host: TestbedNode, to addresses: [String]) async throws -> Clients {
    let clients = try Clients(on: host, to: addresses, opensNewConnections: false)
    try await eventually("all clients are connected") { clients.record.establishedConnections == openConnections }
    return clients
  }

  /// What the clients have seen so far.
  public var record: ClientRecord { latestRecord.withLock { $0 } }

  /// Waits until each connection has ended or failed.
  public func finish() async throws -> ClientRecord {
    phase.withLock { phase in
      if case .running = phase { phase = .finishing }
    }
    while true {
      switch phase.withLock({ $0 }) {
      case .running, .finishing: try await Task.sleep(for: .milliseconds(100))
      case .ended(let error?): throw error
      case .ended(nil): return record
      }
    }
  }

  private func run(_ pool: consuming ConnectionPool) throws(TestbedError) {
    while true {
      switch phase.withLock({ $0 }) {
      case .running: try pool.openDueConnections()
      case .finishing where !pool.isEmpty: pool.endConnections()
      case .finishing, .ended: return
      }
      pool.advance()
      latestRecord.withLock { $0 = pool.record }
      usleep(20_000)
    }
  }
}

/// All connections of the clients' thread.
private struct ConnectionPool {
  private(set) var record = ClientRecord(time: .now())

  private let servers: [RawSocketAddress]
  private let opensNewConnections: Bool
  private var connections: [Connection] = []
  private var nextVisit = Instant.now()
  /// The busy and idle connections that are not open, in the order of their next attempts.
  private var closed: [(kind: Connection.Kind, server: RawSocketAddress, due: Instant)] = []

  init(_ servers: [RawSocketAddress], opensNewConnections: Bool) {
    self.opensNewConnections = opensNewConnections
    self.servers = servers
    for kind in [Connection.Kind.busy, .idle] {
      for index in 0..<Clients.openConnections / 2 { closed.append((kind, servers[index % servers.count], .now())) }
    }
  }

  var isEmpty: Bool { connections.isEmpty }

  mutating func openDueConnections() throws(TestbedError) {
    let now = Instant.now()
    while opensNewConnections, nextVisit <= now {
      let number = record.visits.count
      connections.append(try Connection(.new(number), to: servers[number % servers.count], at: now))
      record.visits.append(ClientRecord.Visit(start: now))
      nextVisit = nextVisit + ClientRecord.visitInterval
    }
    while let next = closed.first, next.due <= now {
      connections.append(try Connection(next.kind, to: next.server, at: now))
      closed.removeFirst()
    }
  }

  func endConnections() {
    let now = Instant.now()
    for connection in connections { connection.endAfterNextAnswer(at: now) }
  }

  mutating func advance() {
    var interests = connections.map(\.interest)
    poll(&interests, nfds_t(interests.count), 0)
    let now = Instant.now()
    record.maxStall = max(record.maxStall, now - record.time)
    record.time = now
    for (connection, interest) in zip(connections, interests) {
      connection.advance(isReady: interest.revents != 0, at: now)
      updateRecord(of: connection)
    }
    connections.removeAll(where: \.isOver)
    record.establishedConnections = connections.count { $0.staysOpen && $0.firstAnswer != nil }
  }

  private mutating func updateRecord(of connection: Connection) {
    if connection.state == .finished, connection.wasDelayed { record.delayedConnections += 1 }
    let hasFailed = connection.state == .failed
    switch connection.kind {
    case .new(let number):
      record.visits[number].firstAnswer = connection.firstAnswer
      record.visits[number].hasFailed = hasFailed
    case .busy, .idle:
      guard hasFailed else { return }
      // Attempts to open it again do not count, because the new connections already measure that.
      let wasOpen = connection.firstAnswer != nil
      if wasOpen { record.brokenOpenConnections += 1 }
      if wasOpen, connection.kind == .idle {
        if connection.isEnding { record.silentlyLostConnections += 1 }
        return
      }
      closed.append((connection.kind, connection.server, record.time + .milliseconds(500)))
    }
  }
}
