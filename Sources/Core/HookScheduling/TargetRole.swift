// The message that tells a helper process which role's hooks to run.
//
// Hooks are the scripts and HTTP requests of a virtual router. They run in helper processes, and vipd sends each helper
// the new target role whenever the virtual router's role changes.

import Configuration
import NetworkTypes
import RouterTypes
import VRRP

/// The target role for the hooks of one virtual router, with details of the transition that led to it.
public struct TargetRole: Codable, Sendable {
  public var virtualRouter: String
  /// The digest by which the helper finds the virtual router's definition.
  public var digest: String
  public var node: String
  public var role: ClusterConfiguration.Role
  /// The state before the transition.
  public var from: StateName
  public var priority: Int
  /// The cause of the transition, as text for people.
  public var reason: String
  /// The other node that was involved: its name, or its address.
  public var peer: String?
  /// Whether a previous helper process has already completed all hooks for this target role.
  public var isDone = false
  /// Whether a previous helper process has already run the scripts without `retry` for this role. It is
  /// optional because the message to a helper may omit it; nil counts as false.
  public var haveScriptsRun: Bool?
  /// How often the addresses were installed again in this role. Each time, all scripts run again. It is optional
  /// because the message to a helper may omit it; nil counts as 0.
  public var reinstallations: Int?
  /// The addresses of the cluster file that this node leaves out, and that hooks are not told of.
  public var withheldAddresses: Set<IPAddress>?
  /// How long the addresses stay in the kernel if vipd exits or hangs; nil if they do not expire.
  public var lease: Duration?
  /// The path of vipd's control socket. When the lease expires, the helper uses it to check whether a new vipd has
  /// started.
  public var controlSocket: String

  public init(
    virtualRouter: String, digest: String, node: String, role: ClusterConfiguration.Role, from: StateName,
    priority: Int,
    reason: String, peer: String?, lease: Duration?, controlSocket: String
  ) {
    self.virtualRouter = virtualRouter
    self.digest = digest
    self.node = node
    self.role = role
    self.from = from
    self.priority = priority
    self.reason = reason
    self.peer = peer
    self.lease = lease
    self.controlSocket = controlSocket
  }

  public var isHolding: Bool { role == .active }

  /// Whether the node has just become the holder. False if the hooks are only being repeated, or vipd has restarted.
  var isTakeover: Bool { isHolding && from != .active && haveScriptsRun != true }

  /// Returns a copy of this target role that makes the helper run the Active role's hooks again.
  public func repeated(includingAllScripts: Bool, reason: String) -> TargetRole {
    var target = self
    target.from = .active
    target.peer = nil
    target.reason = reason
    if includingAllScripts {
      target.reinstallations = (reinstallations ?? 0) + 1
      target.haveScriptsRun = nil
    }
    return target
  }
}

extension ClusterConfiguration.Role {
  public init(_ state: StateName, isStopping: Bool) {
    switch state {
    case .active: self = .active
    case .backup: self = .backup
    case .initialize: self = isStopping ? .stop : .fault
    }
  }
}
