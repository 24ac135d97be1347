// What the node wants the kernel to have, and what the kernel has confirmed. These two values are all that passes
// between the VRRP thread and the reconciler. The node never says "install" or "remove". It replaces one value, so
// there is no queue, and nothing to retry or undo.

import NetworkTypes
import VRRP

/// All addresses and routes that the node wants the kernel to have.
public struct DesiredState: Sendable, Hashable {
  /// A sequence number, which rises with each desired state of one vipd.
  public var number = 0
  public var holdings: [Holding] = []
  /// All virtual addresses and routes of the cluster file. If an earlier vipd has left one behind, it is removed.
  public var fileAddresses: Set<IPAddress> = []
  public var fileRoutes: [Route] = []
  /// Static addresses to remove, because another node now holds them as virtual ones.
  public var supersededCopies: [AddressPlacement] = []

  public init() {}

  /// The addresses and routes of one virtual router.
  public struct Holding: Sendable, Hashable {
    public var vrid: VRID
    public var places: [AddressPlacement]
    public var routes: [Route] = []
    /// The latest time at which the kernel's lease should end; nil if the addresses have no lease. The reconciler
    /// renews the lease whenever this value changes.
    public var end: Instant?
    /// Whether vipd takes over a copy of an address that an admin has added, when this holding begins. Otherwise the
    /// copy would stay on this host after the next move.
    public var adopts = false

    public init(vrid: VRID, places: [AddressPlacement], end: Instant?) {
      self.vrid = vrid
      self.places = places
      self.end = end
    }
  }
}

/// The result of applying one ``DesiredState`` to the kernel.
public struct KernelReport: Sendable, Hashable {
  /// The ``DesiredState/number`` that this report answers.
  public var number: Int
  /// When the first of the kernel's leases ends; nil if there is none.
  public var leaseEnd: Instant?
  /// False if an address or a route could not be removed, or if the kernel still uses a virtual address as the source
  /// of the host's own connections. The node then sends the desired state again soon.
  public var isComplete = true
  /// The virtual routers whose addresses the kernel has.
  public var installed: Set<VRID> = []
  /// The results for virtual routers that have routes, or for which something was installed.
  public var outcomes: [VRID: Outcome] = [:]
  /// Addresses that an earlier vipd had left behind.
  public var leftovers: [InterfaceAddress] = []
  /// The errors of renewals and removals, which are tried again with the next desired state.
  public var failures: [HostNetworkFailure] = []

  public init(number: Int) { self.number = number }

  /// What happened to the addresses and routes of one virtual router.
  public struct Outcome: Sendable, Hashable {
    /// The error message for each address that the kernel has rejected. Empty if it accepted all; nil if no
    /// installation was attempted.
    public var refusals: [IPAddress: String]?
    /// Why addresses that the kernel had before were installed again; nil if none were.
    public var repair: Repair?
    public var routeFailures: [String] = []
  }

  /// Why addresses had to be installed again.
  public enum Repair: Sendable, Hashable {
    /// Another program had removed the addresses.
    case removed([InterfaceAddress])
    /// The lease of the addresses had ended.
    case expired([InterfaceAddress])
    /// The addresses had become the source addresses of the host's own connections.
    case becameSource
  }
}

/// A gratuitous ARP or an unsolicited neighbor advertisement.
public struct Announcement: Sendable, Hashable {
  public var address: IPAddress
  public var interfaceIndex: Int
  /// The hardware address of another node that holds the address; nil to announce this host's own.
  public var hardwareAddress: MACAddress?

  public init(address: IPAddress, interfaceIndex: Int, hardwareAddress: MACAddress? = nil) {
    self.address = address
    self.interfaceIndex = interfaceIndex
    self.hardwareAddress = hardwareAddress
  }
}
