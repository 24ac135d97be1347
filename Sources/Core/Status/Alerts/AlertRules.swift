import NetworkTypes
import ProblemTypes

/// Runs an ``AlertRule`` for each entry of `alerts`.
public struct AlertRules: Sendable {
  /// One entry of `alerts`.
  public struct Receiver: Sendable, Hashable {
    public let digest: String
    let cluster: String
    /// What messages call it.
    public let destination: String

    public init(digest: String, cluster: String, destination: String) {
      self.digest = digest
      self.cluster = cluster
      self.destination = destination
    }
  }

  private var entries: [(receiver: Receiver, rule: AlertRule)] = []
  private var peers = PeerAlerts()
  /// For this node's report; nil until it has sent something.
  private(set) var lastAlert: LastAlert?

  /// A warning for each receiver whose last delivery has failed.
  public var problems: [Problem] {
    entries.compactMap { receiver, rule in
      guard let failure = rule.failure else { return nil }
      return Problem(.failedAlert, subject: receiver.destination, "an alert failed, and is being retried: \(failure)")
    }
  }

  /// Whether the rules must run again in about a second, even if the status does not change.
  var isCounting: Bool { entries.contains(where: \.rule.isCounting) }

  /// Sends to these receivers from now on. Those that stay remember what they have got.
  public mutating func use(_ receivers: [Receiver]) {
    entries = receivers.map { receiver in entries.first { $0.receiver == receiver } ?? (receiver, AlertRule()) }
  }

  /// Makes a sender send again, because another node may have sent in its place. See ``AlertRule/minStall``.
  public mutating func recordStall() {
    for index in entries.indices { entries[index].rule.recordForeignMessage(digest: nil) }
  }

  /// - Returns: Whether the delivery before this one had failed.
  public mutating func finishDelivery(to receiver: Receiver, failure: String?, retryAfter: Duration, at now: Instant)
    -> Bool
  {
    guard let index = entries.firstIndex(where: { $0.receiver == receiver }) else { return false }
    if failure == nil { lastAlert?.deliveries += 1 }
    defer { entries[index].rule.finishDelivery(failure: failure, retryAfter: retryAfter, at: now) }
    return entries[index].rule.failure != nil
  }

  mutating func dueAlerts(in view: ClusterView, at now: Instant) -> [ClusterMonitor.Directive] {
    guard !entries.isEmpty else { return [] }
    let due: [Int] = evaluate(AlertState(view), isSender: view.isAlertSender, peers: PeerAlerts(view.cluster), at: now)
    return due.map { index in
      let (receiver, rule) = entries[index]
      return .alert(AlertMessage(view, cluster: receiver.cluster, after: rule.lastDelivered), to: receiver)
    }
  }

  /// - Returns: The positions of the receivers that must get the present status now.
  mutating func evaluate(_ state: AlertState, isSender: Bool, peers: PeerAlerts, at now: Instant) -> [Int] {
    let foreign: [UInt64] = peers.digests(since: exchange(&self.peers, with: peers))
    var due: [Int] = []
    for index in entries.indices {
      for digest in foreign { entries[index].rule.recordForeignMessage(digest: digest) }
      if entries[index].rule.evaluate(state, isSender: isSender, at: now) { due.append(index) }
    }
    if !due.isEmpty { lastAlert = LastAlert(digest: state.digest, deliveries: lastAlert?.deliveries ?? 0) }
    return due
  }
}
