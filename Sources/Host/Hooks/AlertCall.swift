import Configuration
import HealthChecks
import HookScheduling
import Status
import TextOutput

/// One delivery of an alert: a script with its environment, or a request with its placeholders.
public struct AlertCall: Sendable {
  private let alert: ClusterConfiguration.Program
  private let node: NodeName?
  /// The values of the placeholders, by name.
  private let values: [String: String]

  /// - Parameter cluster: the cluster's name.
  public init(_ alert: ClusterConfiguration.Program, message: AlertMessage, cluster: String) {
    self.alert = alert
    node = NodeName(message.node)
    values = [
      "status": message.status, "level": message.level.rawValue.uppercased(), "holders": message.holders,
      "cluster": cluster, "node": message.node,
    ]
  }

  /// Makes one attempt. If the task is canceled, a script is killed.
  ///
  /// - Returns: Why the attempt has failed; nil if it has succeeded.
  public func perform() async -> HookFailure? {
    if let request = alert.request {
      return await Webhook(request, on: node, values: values).send(within: AlertRule.deliveryTimeout)
    }
    let invocation = Invocation(alert.command, user: alert.user, environment: environment, input: [])
    let failure = await TrackerHost().run(invocation, timeout: AlertRule.deliveryTimeout)
    return failure.map { cause in HookFailure("\(alert.destination): \(cause)") }
  }

  var environment: [String: String] {
    var environment: [String: String] = [:]
    for (name, value) in values {
      environment["VIPD_\(name.uppercased())"] = alert.user == nil ? printable(value) : shellSafe(value)
    }
    return environment
  }
}
