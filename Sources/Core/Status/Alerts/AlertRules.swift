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
    for index in entries.indices { entries[index].rule.recordStall() }
  }

  /// - Returns: Whether the delivery before this one had failed.
  public mutating func finishDelivery(to receiver: Receiver, failure: String?, retryAfter: Duration, at now: Instant)
    -> Bool
  {
    guard let index = entries.firstIndex(where: { $0.receiver == receiver }) else { return false }
    defer { entries[index].rule.finishDelivery(failure: failure, retryAfter: retryAfter, at: now) }
    return entries[index].rule.failure != nil
  }

  mutating func dueAlerts(in view: ClusterView, at now: Instant) -> [ClusterMonitor.Directive] {
    guard !entries.isEmpty else { return [] }
    let state = AlertState(view)
    let isSender = view.isAlertSender
    return entries.indices.compactMap { index in
      guard entries[index].rule.evaluate(state, isSender: isSender, at: now) else { return nil }
      let (receiver, rule) = entries[index]
      return .alert(AlertMessage(view, cluster: receiver.cluster, after: rule.lastDelivered), to: receiver)
    }
  }
}
