// Connection lists are handled on a separate thread, which cannot access `Members`. It gets this self-contained value
// for each member instead.

import NetworkTypes

/// The keys and the path for exchanging lists of connections with one member.
public struct ListLink: Sendable, Hashable {
  public let node: String
  public let ownAddress: IPAddress
  public let interfaceIndex: Int
  let path: OutgoingEnvelope.Path
  let sealingKey: EnvelopeKey
  let openingKeys: [EnvelopeKey]

  /// The member's first address.
  public var address: IPAddress { sealingKey.receiver }

  /// The key IDs of the member's envelopes, which the kernel's filter must pass.
  public var keyIDs: [UInt32] { openingKeys.map(\.keyID) }

  public func seal(_ message: ListMessage) -> OutgoingEnvelope {
    let bytes = Envelope.seal(message.encoded, from: ownAddress, with: sealingKey)
    return OutgoingEnvelope(bytes, path, interfaceIndex: interfaceIndex)
  }

  /// The message in an envelope; nil unless the envelope is from this member.
  public func open(_ envelope: Envelope) -> ListMessage? {
    guard envelope.sender == address, let content = openingKeys.compactMap(envelope.open).first else { return nil }
    return ListMessage(decoding: content)
  }
}
