import Configuration
import HostTools
import Logging
import NetworkTypes
import Status
import TextOutput

/// The daemon's part of `alerts`: tells the monitor the receivers, and gives its messages to the helpers.
///
/// The results arrive on the helper links' threads, and go to the monitor. So an alert can neither delay nor cause a move.
final class Alerts {
  private let context: NodeContext
  private let monitor: SharedMonitor
  /// The helper that delivers to each receiver.
  private var helpers: [AlertRules.Receiver: HelperLink] = [:]

  init(_ context: NodeContext, monitor: SharedMonitor) {
    self.context = context
    self.monitor = monitor
  }

  /// Uses the entries of the cluster file from now on.
  func applyConfiguration() {
    let cluster = context.cluster
    let old = exchange(&helpers, with: [:])
    for alert in cluster.alerts(on: context.name) {
      let receiver = AlertRules.Receiver(
        digest: alert.alertDigest(inCluster: cluster.name), cluster: cluster.name, destination: alert.destination)
      helpers[receiver] = context.helper(HelperKind(for: alert))
    }
    for (receiver, helper) in helpers where old[receiver] == nil {
      helper.start(receiver.standingJobID, .alert(digest: receiver.digest, nil)) { _ in }
    }
    for (receiver, helper) in old where helpers[receiver] == nil {
      helper.end(receiver.standingJobID)
      helper.end(receiver.deliveryJobID)
    }
    let receivers = helpers.keys.sorted { $0.digest < $1.digest }
    monitor.change { $0.alerts.use(receivers) }
  }

  /// Tells the monitor if vipd was stalled for so long that another node may have sent in its place.
  func recordStall(of length: Duration) {
    guard length >= AlertRule.minStall else { return }
    monitor.change { $0.alerts.recordStall() }
    context.reporter.statusChanged()
  }

  func deliver(_ message: AlertMessage, to receiver: AlertRules.Receiver) {
    guard let helper = helpers[receiver] else { return }
    let (events, logger) = (context.reporter.events, context.reporter.logger)
    helper.start(receiver.deliveryJobID, .alert(digest: receiver.digest, message)) { [monitor] result in
      // A helper would repeat the job later, with a message that is outdated by then.
      helper.end(receiver.deliveryJobID)
      let failure: String? = if case .failed(let cause, _) = result { printable(cause) } else { nil }
      monitor.change { monitor in
        monitor.alerts.finishDelivery(to: receiver, failure: failure, retryAfter: result.retryAfter, at: .now())
      } then: { hadFailed in
        if let failure {
          if !hadFailed { logger.warning("an alert failed, and is being retried: \(failure)") }
        } else {
          logger.notice("alert sent to \(receiver.destination): \(message.status)")
        }
        events.wakeListeners()
      }
    }
  }
}

extension AlertRules.Receiver {
  /// The ID of the job that keeps the helper running for as long as the file has this entry.
  fileprivate var standingJobID: String { "alert \(digest)" }
  fileprivate var deliveryJobID: String { "deliver \(digest)" }
}
