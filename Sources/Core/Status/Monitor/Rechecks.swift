import NetworkTypes

/// Gives a command evidence that is newer than the command.
///
/// A node puts a request into its report. Each node that sees a new one, including its own, repeats its health checks
/// and probes, and reads its files again. It responds once all of its results have begun after that, apart from those of
/// checks that are down. The response travels in the same report as the results, so no clocks are compared.
///
/// The probes and the files get a response of their own, so that a node with a slow check can still vouch for others.
public struct Rechecks: Sendable {
  /// However many requests arrive, a node repeats its checks no more often.
  static let minInterval: Duration = .seconds(1)
  /// For how long after a request its results are expected at any moment.
  private static let usualDuration: Duration = .seconds(3)
  /// How much later the last node of the file runs its checks than the first one. Checks may share a test file.
  private static let maxOffset: Duration = .milliseconds(900)

  /// The part of a report. A request is named by the uptime at which its node has made it, in whole milliseconds.
  struct Message: Sendable, Hashable {
    var request: Duration?
    /// For each node, the latest of its requests to which the sender has responded.
    var responses: [String: Duration] = [:]
    /// Likewise, whatever the sender's health checks do.
    var probeResponses: [String: Duration] = [:]
  }

  /// When the oldest of a node's results began, apart from those of checks that are down. Nil while one is missing.
  struct Evidence: Sendable {
    var checksBegin: Instant?
    /// Of `verify`, the port surveys, the lookup of the routes, and the examination of the files.
    var probesBegin: Instant?

    var begin: Instant? {
      guard let checksBegin, let probesBegin else { return nil }
      return min(checksBegin, probesBegin)
    }
  }

  private var request: Duration?
  private var all = Responder()
  private var probes = Responder()
  private var lastRun: Instant?
  private var checksDue: Instant?

  var message: Message { Message(request: request, responses: all.responses, probeResponses: probes.responses) }

  /// The name of a request that is made at this uptime.
  static func name(atUptime uptime: Duration) -> Duration { .milliseconds(Int64(uptime / .milliseconds(1))) }

  /// For how long the node at this place in the cluster file delays its checks.
  static func offset(ofPlace place: Int, among count: Int) -> Duration { maxOffset * place / max(1, count - 1) }

  mutating func request(atUptime uptime: Duration) { request = Self.name(atUptime: uptime) }

  /// - Parameter requests: the latest request of each node that has made one.
  /// - Returns: What this node must repeat now.
  mutating func update(requests: [String: Duration], evidence: Evidence, offset: Duration, at now: Instant)
    -> [ClusterMonitor.Directive]
  {
    all.update(requests: requests, evidenceBegin: evidence.begin, at: now)
    probes.update(requests: requests, evidenceBegin: evidence.probesBegin, at: now)
    var directives: [ClusterMonitor.Directive] = []
    if isRunDue(at: now) {
      lastRun = now
      checksDue = checksDue ?? now + offset
      directives.append(.repeatProbes)
    }
    if checksDue.takeIfDue(at: now) { directives.append(.repeatChecks) }
    return directives
  }

  private func isRunDue(at now: Instant) -> Bool {
    guard let lastSeenAt = all.lastSeenAt else { return false }
    guard let lastRun else { return true }
    return lastSeenAt > lastRun && now - lastRun >= Self.minInterval
  }

  /// How soon the next update is due; nil if no request is open, and no run is due.
  ///
  /// A check that is down is no evidence, so a node may respond before it has repeated that check.
  func updateInterval(at now: Instant) -> Duration? {
    guard checksDue == nil else { return ClusterMonitor.minInterval }
    return all.lastSeenAt.map { now - $0 < Self.usualDuration ? ClusterMonitor.minInterval : Self.minInterval }
  }
}

/// Keeps the nodes' requests open until some evidence is newer than they are.
private struct Responder: Sendable {
  private struct Request {
    let name: Duration
    let seenAt: Instant
  }

  private(set) var responses: [String: Duration] = [:]
  /// Each node's open requests: the oldest, which a stream of new ones must not displace, and the latest.
  private var open: [String: [Request]] = [:]

  var lastSeenAt: Instant? { open.values.joined().map(\.seenAt).max() }

  mutating func update(requests: [String: Duration], evidenceBegin: Instant?, at now: Instant) {
    for node in Set(open.keys).union(requests.keys) {
      record(requests[node], of: node, at: now)
      guard let evidenceBegin, let covered = open[node]?.last(where: { $0.seenAt <= evidenceBegin }) else { continue }
      responses[node] = covered.name
      open[node]?.removeAll { $0.seenAt <= evidenceBegin }
    }
  }

  private mutating func record(_ request: Duration?, of node: String, at now: Instant) {
    let known: Duration? = open[node]?.last?.name ?? responses[node]
    guard request != known else { return }
    let hasRestarted: Bool = (request ?? .zero) < (known ?? .zero)
    if hasRestarted {
      open[node] = nil
      responses[node] = nil
    }
    guard let request else { return }
    open[node] = open[node, default: []].prefix(1) + [Request(name: request, seenAt: now)]
  }
}
