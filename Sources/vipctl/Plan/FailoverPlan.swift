// The failover plan of a cluster: for each fault on each node, which node holds the addresses before and after, and how
// long no node does. It comes from the election's own function, and from the RFC's formula.

import Configuration
import VRRP

public struct FailoverPlan: Sendable, Hashable {
  public var cluster: String
  public var virtualRouters: [VirtualRouter]

  /// Predicts each fault by itself.
  /// - Parameters:
  ///   - routers: only these. Default: all.
  ///   - nodes: only faults on these. Default: all. Chains of failures always use all nodes.
  public init(
    of configuration: ClusterConfiguration, routers: Set<VirtualRouterName>? = nil, nodes: Set<NodeName>? = nil
  ) {
    cluster = configuration.name
    virtualRouters = configuration.virtualRouters.filter { routers?.contains($0.name) ?? true }.map { router in
      guard let primary = router.trackers.first(where: \.isPrimary) else {
        return Planner(router, in: configuration).plan(nodes: nodes)
      }
      return VirtualRouter(
        name: router.name, addresses: router.addresses, interval: router.interval, rows: [], chains: [],
        primaryTracker: primary.tracker)
    }
  }

  /// The number of rows and chains that have a warning.
  public var warningCount: Int {
    virtualRouters.map { $0.rows.count { $0.warning != nil } + $0.chains.count { $0.warning != nil } }.reduce(0, +)
  }

  public struct VirtualRouter: Sendable, Hashable {
    public var name: VirtualRouterName
    public var addresses: [VirtualAddress]
    public var interval: AdvertisementInterval
    /// The node that holds the addresses while all is well.
    public var holder: NodeName?
    /// One for each fault on each node: in the file's order of nodes, and of faults as ``Fault/all(of:)`` has them.
    public var rows: [Row]
    /// Successive failures.
    public var chains: [Chain]
    /// With `primary: true` a database chooses the holder, so nothing is predicted.
    public var primaryTracker: TrackerName?
  }

  public enum Fault: Sendable, Hashable {
    case trackerFails(TrackerName)
    /// The host loses power.
    case hostDies
    case linkCut
    /// vipd gets SIGTERM.
    case stopped
    /// The node and the others cannot reach each other, although the link is up.
    case cutOff

    /// The faults that can affect this virtual router.
    public static func all(of router: ClusterConfiguration.VirtualRouter) -> [Fault] {
      router.trackers.map { .trackerFails($0.tracker) } + [.hostDies, .linkCut, .stopped, .cutOff]
    }
  }

  /// One fault on one node while all else is well.
  @dynamicMemberLookup public struct Row: Sendable, Hashable {
    public var fault: Fault
    public var node: NodeName
    public var prediction: FailoverPrediction
    public var warning: PlanWarning?

    public subscript<Value>(dynamicMember member: KeyPath<FailoverPrediction, Value>) -> Value {
      prediction[keyPath: member]
    }
  }

  /// A tracker fails on the holder, then one on its successor, and so on until the addresses stay or no node is left.
  public struct Chain: Sendable, Hashable {
    public var failures: [Failure]
    /// The holder at first and after each failure; nil if there is none.
    public var holders: [NodeName?]
    public var warning: PlanWarning?

    public struct Failure: Sendable, Hashable {
      public var tracker: TrackerName
      public var node: NodeName
    }

    /// Whether the same tracker fails on each node.
    public var isUniform: Bool { Set(failures.map(\.tracker)).count == 1 }
  }
}

/// A weakness of the cluster that a predicted failure showed.
public enum PlanWarning: String, Sendable, Hashable, CaseIterable {
  /// No node holds the addresses afterwards.
  case noHolder = "no_holder"
  /// The tracker's weight is too small to move the addresses, whatever else fails. `vipctl check` warns of the same.
  case neverMoves = "never_moves"
  /// The addresses are on a node with failed trackers, although another has none.
  case unhealthyHolder = "unhealthy_holder"
}
