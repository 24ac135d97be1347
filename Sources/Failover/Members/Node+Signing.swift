// With a key in the cluster file, advertisements are signed. So a host that can read and forge packets on VRRP's own network cannot
// advertise in a member's name. `Members` uses the same keys for envelopes.

import NetworkTypes
import VRRP

extension Node {
  /// The ID of the key with which a peer signs; nil if it does not, or has sent nothing. A Backup sends only hellos.
  package func key(of peer: Peer, at now: Instant) -> UInt8? {
    if let member = members.first(where: { $0.node == peer.node && $0.isCurrent(at: now) }) { return member.signingKey }
    return routers.compactMap { $0.sender(at: peer.address)?.heard }.max { $0.last < $1.last }?.key
  }

  /// The signature for the next advertisement; nil if this node does not sign.
  mutating func nextSignature(for index: Int, at now: Instant) -> Signature? {
    guard let signing = routers[index].core.configuration.signing, let key = signing.sendingKey else { return nil }
    let sequence = SignatureSequence(
      at: now.sinceBoot + bootTime, after: routers[index].lastSequence, window: signing.window)
    routers[index].lastSequence = sequence
    return Signature(key: key, sequence: sequence)
  }

  /// - Returns: Nil if the packet has no signature, and needs none.
  func verify(_ datagram: ReceivedDatagram, isSigned: Bool, for index: Int, at now: Instant) throws(DiscardReason)
    -> Signature?
  {
    let signing = routers[index].core.configuration.signing
    guard isSigned else { if signing?.mode == .enforce { throw .unsigned } else { return nil } }
    guard let signing else { throw .unknownKey }
    let clock = now.sinceBoot + bootTime
    let signature = try Signature(verifying: datagram.payload, from: datagram.source, signing, clock: clock)
    let last = routers[index].sender(at: datagram.source)?.heard?.sequence
    if let last, signature.sequence.isReplay(after: last, at: clock, window: signing.window) { throw .replay }
    return signature
  }
}
