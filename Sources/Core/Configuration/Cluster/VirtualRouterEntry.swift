// A virtual router as the cluster file describes it, for all nodes. `virtualRouters(for:)` returns the part for one
// node, a `VirtualRouterConfiguration`.

import NetworkTypes
import RouterTypes
import VRRP

extension ClusterConfiguration {
  /// Addresses that move together, and the nodes that may hold them.
  public struct VirtualRouterEntry: Sendable, Hashable, HasVirtualRouterSettings {
    public var name: VirtualRouterName
    /// The VRID that identifies the virtual router in the whole cluster. If the file has the same VRID on two networks,
    /// one virtual router gets an unused one here.
    public internal(set) var vrid: VRID
    /// The VRID in the file and in advertisements. It is unique on its network.
    public var advertisedVRID: VRID
    /// The virtual addresses: at least one, in the file's order, except that the first IPv6 address is link-local: the
    /// file's own, or one derived from the VRID. RFC 9568 §5.2.9
    public var addresses: [VirtualAddress]
    /// The file's interval; nil for the default.
    var configuredInterval: AdvertisementInterval?
    /// The nodes that participate, in order of preference. At least one.
    public var candidates: [Participant]
    /// The health checks that count for this virtual router, in the file's order.
    public var trackers: [TrackedBy] = []
    /// The key `verify`. See ``ClusterConfiguration/verification(of:)``.
    public var verify: VerifyOptions?
    /// The interface that VRRP uses; nil for the one that has the node's address.
    public var interface: String?
    public var settings = VirtualRouterSettings()
    /// VRRPv2's simple password, in clear text on the wire.
    public var password: Password?
    /// The routes that are installed and removed with the addresses.
    public var routes: [Route] = []
    /// The hooks that run when a node's role changes.
    public var notify: [Program] = []
    /// The time limit of each hook in ``notify``.
    public var timeout = Duration.seconds(30)

    public init(name: VirtualRouterName, vrid: VRID, addresses: [VirtualAddress], candidates: [Participant]) {
      self.name = name
      self.vrid = vrid
      advertisedVRID = vrid
      self.addresses = addresses
      self.candidates = candidates
    }

    /// The time between advertisements. The default is that of RFC 9568 §6.1. VRRPv2 supports only whole seconds.
    public var interval: AdvertisementInterval {
      get { configuredInterval ?? .oneSecond }
      set { configuredInterval = newValue }
    }

    /// Whether the addresses belong on the primary of a database.
    var tracksPrimary: Bool { trackers.contains(where: \.isPrimary) }

    /// This virtual router with only the trackers that `node` runs.
    public func on(_ node: NodeName) -> VirtualRouterEntry {
      var router = self
      router.trackers.removeAll { !$0.nodes.isEmpty && !$0.nodes.contains(node) }
      return router
    }

    /// The families of its addresses: one or two, IPv4 first.
    public var families: [IPFamily] {
      IPFamily.allCases.filter { family in addresses.contains { $0.address.family == family } }
    }
  }

  /// A hook: a program or an HTTP request that runs when a node's role changes.
  public struct Program: Sendable, Hashable {
    /// An absolute path and the arguments; empty for a request.
    public var command: [String]
    /// The HTTP request; nil for a program.
    public var request: Request?
    /// The roles for which it runs.
    public var roles = Role.allCases
    /// The user that runs the program, which may be root; nil for the helper without privileges.
    public var user: String?
    /// The nodes on which the hook runs; empty for all.
    public var nodes: [NodeName] = []

    /// Whether the hook runs again until it succeeds: the key `retry`. Nil if the file does not say.
    public var retries: Bool?

    /// Whether the hook is not repeated after a failure. By default, only requests are repeated.
    public var runsOnce: Bool { request == nil ? retries != true : retries == false }

    public init(_ command: [String]) { self.command = command }

    public func runs(on node: NodeName) -> Bool { nodes.isEmpty || nodes.contains(node) }
  }

  /// A node's part in a virtual router, as programs see it.
  public enum Role: String, Sendable, Hashable, Codable, CaseIterable {
    case active, backup
    /// The node cannot participate, or its vipd hangs.
    case fault
    /// vipd ends, or has ended.
    case stop
  }

  /// A password in the file, or the name of the credential that has it.
  public enum Password: Sendable, Hashable {
    case text(SimplePassword)
    /// The name of a credential from systemd's `LoadCredential=`.
    case credential(String)

    /// The password itself; nil for a credential.
    public var text: SimplePassword? {
      if case .text(let password) = self { password } else { nil }
    }
  }

  /// A node that participates in a virtual router.
  public struct Participant: Sendable, Hashable {
    public var node: NodeName
    /// The node's own priority. If the virtual router has its own list of `nodes`, the order of that list decides.
    public var priority: Priority

    public init(node: NodeName, priority: Priority) {
      self.node = node
      self.priority = priority
    }
  }

  /// A tracker's effect on one virtual router.
  public struct TrackedBy: Sendable, Hashable {
    public var tracker: TrackerName
    /// The change of the priority. Negative: added while the tracker is down. Positive: added while it is up. Zero: the
    /// node does not participate while it is down.
    public var weight: Int
    /// Whether `weight` was computed from the priorities, because the file has none.
    public var isAutomatic: Bool
    /// The nodes that run the tracker; empty for all.
    public var nodes: [NodeName]
    /// Whether the tracker passes only on the primary of a database. Its weight is 0 then.
    public var isPrimary: Bool

    public init(
      tracker: TrackerName, weight: Int, isAutomatic: Bool = false, nodes: [NodeName] = [], isPrimary: Bool = false
    ) {
      self.isPrimary = isPrimary
      self.nodes = nodes
      self.tracker = tracker
      self.weight = weight
      self.isAutomatic = isAutomatic
    }
  }
}
