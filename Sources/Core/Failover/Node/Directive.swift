// The output of ``Node``: what the driver has to do. Each directive contains everything that the driver needs to
// perform it.

import NetworkTypes
import RouterTypes
import VRRP

/// One task for the driver. The cases group the tasks by the part of the daemon that performs them. Directives are
/// performed in order, except that packets are sent without waiting for earlier address changes to finish.
public enum Directive: Sendable, Hashable {
  case sockets(SocketDirective)
  case kernel(KernelDirective)
  case connections(ConnectionDirective)
  case daemon(DaemonDirective)
}

/// A task that never blocks, so the VRRP thread performs it.
public enum SocketDirective: Sendable, Hashable {
  case send(Transmission)
  case sendEnvelopes([OutgoingEnvelope])
  /// Ask whether any other host has these addresses.
  case probe([OutgoingProbe])
  /// Set the kernel's filter for incoming VRRP packets.
  case filter(ReceptionFilter)
  /// Set the kernel's filter for incoming envelopes, and the UDP ports to listen on. Both may be unchanged.
  case listen(EnvelopeFilter, [EnvelopePort])
  /// Receive the ARP messages and neighbor advertisements in which other hosts claim to have these addresses. The list
  /// is empty for a second after a flood of such frames.
  case watch([WatchedAddress])
}

/// A task that may have to wait for the kernel, so the thread for addresses performs it.
public enum KernelDirective: Sendable, Hashable {
  /// Give the desired state to the ``Reconciler``, in place of any earlier one. Answered by
  /// ``NodeEvent/confirmed(_:)``.
  case want(DesiredState)
  /// Give these announcements to the reconciler, after the desired state.
  case announce(VRID, [Announcement])
  /// Join these multicast groups. Of the `sampled` groups, a few packets are enough: a unicast virtual router listens
  /// there only to detect peers that use multicast.
  case join(Set<GroupMembership>, sampled: Set<GroupMembership>)
  /// Read how many packets each interface has received.
  case countTraffic
  /// Ask the kernel for the route to a distant client.
  case lookUpRoutes([RouteQuery])
}

/// A change that concerns only `connections: keep`.
public enum ConnectionDirective: Sendable, Hashable {
  /// The configuration, the trackers, the host's interfaces, or the paths to the members may have changed.
  case settingsChanged
  /// Another host may have served the addresses of this holder.
  case contested(VRID)
}

/// A task for the health checks, the saved state, the hooks, or the reports.
///
/// It is `indirect`, so that the directive for an advertisement is cheap to copy.
public indirect enum DaemonDirective: Sendable, Hashable {
  /// Run these polled checks now. Each is answered by ``NodeEvent/tracker(_:_:)``, even if its result is the same.
  case recheck(trackers: [String])
  /// Persist this state for the next start of vipd.
  case remember(PersistedState)
  case drainEnded
  /// A member has appeared, its status has changed, or a default route has gone or returned.
  case statusChanged

  /// Report a role change, without running hooks. `cause` says why the addresses moved, in the words of the history. It
  /// is nil if nothing has moved, or if this node does not know why.
  case transition(Transition, of: VirtualRouterConfiguration, cause: String?)
  /// Run the hooks for a new role. For the Active role, this comes only when the kernel has the addresses.
  case follow(Transition, of: VirtualRouterConfiguration, cause: String?)
  /// Add this to the history of the cluster.
  case moved(Move)
  /// Run the hooks of the Active role again. Only the hooks that are retried run, unless `includesAllScripts` is set.
  case repeatHooks(VRID, includesAllScripts: Bool, reason: String)
  case log(Message)
  case publish(Notice)

  /// Whether the directive is for the log, the history, clients, or hooks, and so is less urgent than packets and
  /// addresses.
  public var canWait: Bool {
    switch self {
    case .transition, .follow, .moved, .repeatHooks, .log, .publish: true
    case .recheck, .remember, .drainEnded, .statusChanged: false
    }
  }
}

/// One advertisement in one family, with a datagram for each destination.
public struct Transmission: Sendable, Hashable {
  public var advertisement: Advertisement
  public var source: IPAddress
  public var interfaceIndex: Int
  public var datagrams: [Datagram]

  public struct Datagram: Sendable, Hashable {
    public var destination: IPAddress
    public var payload: [UInt8]
  }
}

/// A probe, and the interface on which it is sent.
public struct OutgoingProbe: Sendable, Hashable {
  public var probe: AddressProbe
  public var interfaceIndex: Int
}

/// A line for the log.
public struct Message: Sendable, Hashable {
  public var level: Level
  public var text: String

  public enum Level: Sendable, Hashable { case notice, warning, error }

  public init(level: Level, text: String) {
    self.level = level
    self.text = text
  }
}

/// An event for `vipctl watch` and other clients.
public struct Notice: Sendable, Hashable {
  public var topic: Topic
  public var text: String
  public var virtualRouter: String?

  public enum Topic: Sendable, Hashable { case address, peer }
}
