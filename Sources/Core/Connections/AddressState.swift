import NetworkTypes
import Peers

/// The state of an address that this node holds, or whose old connections it keeps.
struct AddressState: Sendable {
  enum Phase: Equatable {
    /// This node has taken over, and its kernel does not have the address yet.
    case installing(wasKeeping: Bool)
    case holding
    case keeping
  }

  var phase: Phase
  /// When this node began to hold the address, or to keep its connections.
  let since: Instant
  /// The last time at which keeping the connections was worthwhile: the service was healthy, and either a holder could
  /// forward packets here, or this host was waiting for its link to return.
  var lastUsefulAt: Instant
  /// The address role that this node last sent to the members.
  var published: ListMessage.AddressRole?

  var isHolder: Bool { phase != .keeping }
}
