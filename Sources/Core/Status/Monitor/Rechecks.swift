import NetworkTypes

/// Gives `vipctl wait` evidence that is newer than the command.
///
/// A node puts a request into its report. Each node that sees a new one, including its own, repeats its health checks
/// and probes. It responds once all of its good results have begun after that. The response travels in the same report
/// as the results, so no clocks are compared.
struct Rechecks: Sendable {
  /// However many requests arrive, a node repeats its checks no more often.
  static let minInterval: Duration = .seconds(1)
  /// For how long after a request its results are expected at any moment.
  private static let usualDuration: Duration = .seconds(3)

  /// The part of a report. A request is named by the uptime at which its node has made it, in whole milliseconds.
  struct Message: Sendable, Hashable {
    var request: Duration?
    /// For each node, the latest of its requests to which the sender has responded.
    var responses: [String: Duration] = [:]
  }

  private struct Request {
    let name: Duration
    let seenAt: Instant
  }

  private(set) var message: Message = Message()
  /// Each node's open requests: the oldest, which a stream of new ones must not displace, and the latest.
  private var open: [String: [Request]] = [:]
  private var lastRun: Instant?

  mutating func request(atUptime uptime: Duration) { message.request = .milliseconds(Int64(uptime / .milliseconds(1))) }

  /// - Parameters:
  ///   - requests: the latest request of each node that has made one.
  ///   - evidenceBegin: see ``LocalState/evidenceBegin``.
  /// - Returns: Whether this node must repeat its checks now.
  mutating func update(requests: [String: Duration], evidenceBegin: Instant?, at now: Instant) -> Bool {
    for node in Set(open.keys).union(requests.keys) {
      record(requests[node], of: node, at: now)
      guard let evidenceBegin, let covered = open[node]?.last(where: { $0.seenAt <= evidenceBegin }) else { continue }
      message.responses[node] = covered.name
      open[node]?.removeAll { $0.seenAt <= evidenceBegin }
    }
    guard let lastSeenAt else { return false }
    if let lastRun, lastSeenAt <= lastRun || now - lastRun < Self.minInterval { return false }
    lastRun = now
    return true
  }

  /// How soon the next update is due; nil if no request is open.
  func updateInterval(at now: Instant) -> Duration? {
    lastSeenAt.map { now - $0 < Self.usualDuration ? ClusterMonitor.minInterval : Self.minInterval }
  }

  private var lastSeenAt: Instant? { open.values.joined().map(\.seenAt).max() }

  private mutating func record(_ request: Duration?, of node: String, at now: Instant) {
    let known: Duration? = open[node]?.last?.name ?? message.responses[node]
    guard request != known else { return }
    let hasRestarted: Bool = (request ?? .zero) < (known ?? .zero)
    if hasRestarted {
      open[node] = nil
      message.responses[node] = nil
    }
    guard let request else { return }
    open[node] = open[node, default: []].prefix(1) + [Request(name: request, seenAt: now)]
  }
}
