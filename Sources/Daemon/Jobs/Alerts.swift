import Configuration
import HostTools
import Logging
import NetworkTypes
import ProblemTypes
import Status
import Synchronization
import TextOutput

/// The daemon's part of `alerts`: runs an `AlertRule` for each entry, and gives the deliveries to the helpers.
///
/// The VRRP thread only sets the entries, and reports its stalls. `ClusterWatch` evaluates the rules, and the results
/// arrive on the helper links' threads. So an alert can neither delay nor cause a move.
final class Alerts: Sendable {
  private let events: EventBroadcaster
  private let logger: Logger
  /// The entries of the cluster file, by their digests.
  private let entries = Mutex<[String: Entry]>([:])

  private struct Entry {
    let digest: String
    let cluster: String
    let destination: String
    let helper: HelperLink
    var rule = AlertRule()

    /// The ID of the job that keeps the helper running for as long as the file has this entry.
    var standingJobID: String { "alert \(digest)" }
    var deliveryJobID: String { "deliver \(digest)" }
  }

  init(events: EventBroadcaster, logger: Logger) {
    self.events = events
    self.logger = logger
  }

  /// A warning for each entry whose last delivery has failed.
  var problems: [Problem] {
    entries.withLock { $0 }.sorted { $0.key < $1.key }.compactMap { _, entry in
      guard let failure = entry.rule.failure else { return nil }
      return Problem(.failedAlert, subject: entry.destination, "an alert failed, and is being retried: \(failure)")
    }
  }

  /// Uses the entries of a cluster file from now on. Unchanged entries remember what they have sent.
  func apply(_ cluster: ClusterConfiguration, on node: NodeName, helper: (HelperKind) -> HelperLink) {
    var wanted: [String: Entry] = [:]
    for alert in cluster.alerts(on: node) {
      let digest = alert.alertDigest(inCluster: cluster.name)
      wanted[digest] = Entry(
        digest: digest, cluster: cluster.name, destination: alert.destination, helper: helper(HelperKind(for: alert)))
    }
    let old = entries.withLock { entries in
      let updated = wanted.mapValues { new in entries[new.digest] ?? new }
      return exchange(&entries, with: updated)
    }
    for entry in wanted.values where old[entry.digest] == nil {
      entry.helper.start(entry.standingJobID, .alert(digest: entry.digest, nil)) { _ in }
    }
    for entry in old.values where wanted[entry.digest] == nil {
      entry.helper.end(entry.standingJobID)
      entry.helper.end(entry.deliveryJobID)
    }
  }

  /// Makes a sender send again if vipd was stalled for so long that another node may have sent in its place.
  func recordStall(of length: Duration) {
    guard length >= AlertRule.minStall else { return }
    entries.withLock { entries in
      for digest in entries.keys { entries[digest]?.rule.recordStall() }
    }
    events.wakeListeners()
  }

  /// Sends the status to each entry whose message is due.
  ///
  /// - Returns: Whether the caller must call again in about a second, even if the status does not change.
  func update(with view: ClusterView) -> Bool {
    let digests = entries.withLock { Array($0.keys) }
    guard !digests.isEmpty else { return false }
    let state = AlertState(view)
    let isSender = view.isAlertSender
    for digest in digests {
      let due = entries.withLock { entries in
        let isDue = entries[digest]?.rule.evaluate(state, isSender: isSender, at: .now())
        return isDue == true ? entries[digest] : nil
      }
      if let due { deliver(AlertMessage(view, cluster: due.cluster, after: due.rule.lastDelivered), to: due) }
    }
    return entries.withLock { $0.values.contains(where: \.rule.isCounting) }
  }

  private func deliver(_ message: AlertMessage, to entry: Entry) {
    entry.helper.start(entry.deliveryJobID, .alert(digest: entry.digest, message)) { [self] result in
      // A helper would repeat the job later, with a message that is outdated by then.
      entry.helper.end(entry.deliveryJobID)
      var failure: String?
      if case .failed(let cause) = result { failure = printable(cause) }
      entries.withLock { $0[entry.digest]?.rule.finishDelivery(failure: failure, at: .now()) }
      if let failure {
        if entry.rule.failure == nil { logger.warning("an alert failed, and is being retried: \(failure)") }
      } else {
        logger.notice("alert sent to \(entry.destination): \(message.status)")
      }
      events.wakeListeners()
    }
  }
}
