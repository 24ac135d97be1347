// What vipd asks of the scripts and requests of one virtual router.
//
// These hooks run in helper processes. vipd sends a helper an order when the virtual router's role changes.

import Configuration
import RouterTypes
import VRRP

/// The role to which the hooks of one virtual router must be brought.
public struct HookOrder: Codable, Sendable {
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
  /// Whether an earlier helper has completed this order.
  public var isDone = false
  /// True if the scripts that run once have run for this role, in an earlier helper. Nil counts as false.
  public var haveScriptsRun: Bool?
  /// How often the addresses were installed again in this role. Each time, all scripts run again. Nil counts as 0.
  public var reinstallations: Int?
  /// The time after which the addresses are gone if vipd ends or hangs; nil if they stay.
  public var lease: Duration?
  /// The path of vipd's control socket. When the lease is over, it shows whether another vipd has been started.
  public var controlSocket: String
  /// Unused, but a helper of version 0.3 refuses an order without it.
  private var isLeaving: Bool? = false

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

  /// False for a repetition, and after a restart of vipd.
  var isTakeover: Bool { isHolding && from != .active && haveScriptsRun != true }

  /// The order that runs the Active role's hooks again.
  public func repeated(includingAllScripts: Bool, reason: String) -> HookOrder {
    var order = self
    order.from = .active
    order.peer = nil
    order.reason = reason
    if includingAllScripts {
      order.reinstallations = (reinstallations ?? 0) + 1
      order.haveScriptsRun = nil
    }
    return order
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
