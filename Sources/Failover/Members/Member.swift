// What this node knows about another one: how to reach it, whether it is current, and what it has said. ``Members`` has all of them.

import NetworkTypes
import VRRP

/// Another node that the cluster file names. Or a host whose own file names this node: it gets answers, but what it says does not
/// count.
package struct Member: Sendable {
  /// Its name in the file, or its address if the file does not name it.
  package let node: String
  /// Its first address in the file, and this node's.
  package let address: IPAddress
  package let ownAddress: IPAddress
  package private(set) var isNamed: Bool
  /// When the file stopped naming it; nil if it still does, or never did.
  private(set) var removed: Instant?
  /// When this node learned of it.
  let appeared: Instant

  // MARK: The channel

  /// The run in this node's envelopes to it. No other host learns it from its own envelopes, so an echo shows who has received them.
  let run: UInt64
  var keys = MemberKeys()
  var clock = MemberClock()
  var paths = MemberPaths()
  package internal(set) var status = MemberStatus()
  /// The last envelope that one of its keys has opened.
  var lastEnvelope: (bytes: [UInt8], stamp: Envelope.Stamp)?
  /// The ID of the file's key in its latest hello; nil if it had none.
  var signingKey: UInt8?
  /// When this node sent the latest hello that it has received.
  var received: Instant?
  /// When this node last answered one of its hellos.
  var replied: Instant?
  /// The last envelope that this node has answered without believing it.
  var challenged: (stamp: Envelope.Stamp, time: Instant)?
  /// The latest envelopes in its name with another key than the pinned one.
  var otherKey: (key: PublicKey, first: Instant, last: Instant)?
  /// When an envelope last had its pinned key, but could not be opened.
  var unopened: Instant?
  /// When its kernel last answered for its address, and when this node last asked.
  var answered: Instant?
  var probed: Instant?

  // MARK: What it says

  /// By how many seconds its wall clock is ahead of this host's.
  package internal(set) var clockOffset = 0
  /// Whether it was removed, and its hellos show that it has left all virtual routers.
  var hasLeft = false
  var linkLocal: IPAddress?
  var networks: [Hello.Network] = []

  /// - Parameter node: nil if the file does not name it.
  init(node: String?, address: IPAddress, ownAddress: IPAddress, run: UInt64, at now: Instant) {
    self.node = node ?? address.description
    self.address = address
    self.ownAddress = ownAddress
    self.run = run
    isNamed = node != nil
    appeared = now
  }

  /// When it made its latest hello; nil if none has arrived.
  package var heard: Instant? { clock.date }

  /// Whether what it has said still counts. The election, the status, and the commands all use this answer.
  package func isCurrent(at now: Instant) -> Bool { hasSpoken(since: now - Timing.currency) }

  func hasSpoken(since begin: Instant) -> Bool { heard.map { $0 > begin } ?? false }

  /// Whether this node has ever met a vipd at its address. Otherwise it may run another VRRP implementation.
  var runsVipd: Bool { keys.pinned != nil }

  /// The interface with this node's first address; nil if it is missing or has no link.
  var interfaceIndex: Int? { paths.interfaceIndex }

  /// The fingerprint of its pinned key; nil before the first contact.
  package var fingerprint: String? { keys.pinned?.fingerprint }

  /// The carriers by which its envelopes arrive on the network of the first addresses.
  package func carriers(at now: Instant) -> [EnvelopeCarrier] {
    EnvelopeCarrier.allCases.filter(paths.incoming(at: now).contains)
  }

  /// Whether what it says about virtual routers counts. A node that was removed from the file holds the addresses until it has read the file
  /// too. The others wait for that, but not for long.
  func counts(at now: Instant) -> Bool { isNamed || removed.map { now - $0 < Timing.longestRollout } ?? false }

  /// After the file has stopped naming it.
  func asUnknownHost(at now: Instant) -> Member {
    var unknownHost = self
    if isNamed { unknownHost.removed = now }
    unknownHost.isNamed = false
    unknownHost.networks = []
    return unknownHost
  }
}
