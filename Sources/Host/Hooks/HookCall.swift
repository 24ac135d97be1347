import Configuration
import HealthChecks
import HookScheduling
import HostTools
import NetworkTypes
import RouterTypes
import Status
import TextOutput
import VRRP

/// One run of a hook: a script with its arguments, environment, and input, or a request with its placeholders.
struct HookCall: Sendable {
  let hook: Hook
  let target: TargetRole
  let router: ClusterConfiguration.VirtualRouterEntry
  /// The cluster's name.
  let cluster: String

  /// Makes one attempt. If the task is canceled, a script is killed.
  ///
  /// - Returns: Nil if the hook has succeeded.
  func perform() async -> HookFailure? {
    if let request = hook.request {
      return await Webhook(request, on: NodeName(target.node), values: placeholders).send(within: router.timeout)
    }
    let failure = await TrackerHost().run(invocation, timeout: router.timeout)
    return failure.map { cause in HookFailure("notify \(hook.command[0].hidingArguments): \(cause)") }
  }

  private var served: [VirtualAddress] { router.addresses.filter { target.withheldAddresses?.contains($0.ip) != true } }

  /// The values for the placeholders in an HTTP request, by name.
  private var placeholders: [String: String] {
    let addresses = served.map(\.ip).filter { !$0.isLinkLocal }.map(\.description)
    return [
      "address": addresses.first ?? "", "addresses": addresses.joined(separator: " "), "cluster": cluster,
      "from": target.from.rawValue,
      "node": target.node, "peer": target.peer ?? "", "reason": target.reason, "role": target.role.rawValue,
      "virtual_router": router.name.rawValue,
    ]
  }

  /// The target's peer; nil unless it is a node's name or an IP address.
  private var validPeer: String? {
    guard let peer = target.peer else { return nil }
    let isValid = NodeName(peer) != nil || IPAddress(peer) != nil
    return isValid ? peer : nil
  }

  /// The invocation of a script. It gets the transition in environment variables, and as JSON on standard input.
  ///
  /// Texts from vipd are checked, because a script that runs as root may give them to a shell.
  private var invocation: Invocation {
    let isPrivileged = hook.user != nil
    let reason = isPrivileged ? shellSafe(target.reason) : printable(target.reason)
    let peer = validPeer
    // The roles `fault` and `stop` are both the state `initialize`.
    let role = target.role.rawValue
    let state = StateName(rawValue: role) ?? .initialize
    let vrid = Int(router.advertisedVRID.rawValue)
    let addresses = served.map(\.address.description)

    let environment = [
      "VIPD_CLUSTER": cluster, "VIPD_NODE": target.node, "VIPD_VIRTUAL_ROUTER": router.name.rawValue,
      "VIPD_VRID": "\(vrid)", "VIPD_ADDRESSES": addresses.joined(separator: " "), "VIPD_FROM": target.from.rawValue,
      "VIPD_STATE": state.rawValue, "VIPD_ROLE": role, "VIPD_REASON": reason, "VIPD_PEER": peer ?? "",
    ]
    let notice: JSONObject = [
      "time": Duration.wallClock.timestamp(), "cluster": cluster, "node": target.node,
      "virtual_router": router.name.rawValue, "vrid": vrid, "addresses": addresses, "from": target.from, "to": state,
      "role": role, "reason": reason, "peer": ExplicitNull(wrappedValue: peer),
    ]
    // Text and numbers can always be written as JSON.
    let json = (try? JSON.line(notice)) ?? ""
    let substitutions = [
      "$STATE": target.role == .active ? "MASTER" : role.uppercased(), "$PRIORITY": "\(target.priority)",
    ]
    return Invocation(
      hook.command.map { substitutions[$0] ?? $0 }, user: hook.user, environment: environment,
      input: Array((json + "\n").utf8))
  }
}
