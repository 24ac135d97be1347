// The keys for the envelopes to one node, derived from a cluster key. Channel.md has the derivation, and
// `Envelope.swift` defines the terms.

import NetworkTypes
import VRRP

/// Seals and opens the envelopes of one traffic class to one receiver. `description` hides its bytes.
public struct EnvelopeKey: Sendable, Hashable, CustomStringConvertible {
  let trafficClass: TrafficClass
  let receiver: IPAddress
  let clusterKey: ClusterKey
  /// The key for AES-256-SIV: 64 bytes. RFC 5297 §2.6
  let cipherKey: [UInt8]
  /// The key ID, which is the first four bytes of each envelope. It is sent unencrypted, but a host that has never seen
  /// an envelope cannot guess it to pass the kernel's filter.
  public let keyID: UInt32
  private let ticketKey: [UInt8]

  // The parts of the derived key material.
  private static let cipherKeyBytes = 0..<64
  private static let ticketKeyBytes = 64..<96
  private static let keyIDBytes = 96..<100

  public init(_ key: ClusterKey, trafficClass: TrafficClass, to receiver: IPAddress) {
    let material = key.derive(Self.keyIDBytes.upperBound, for: [trafficClass.rawValue] + receiver.mappedBytes)
    self.trafficClass = trafficClass
    self.receiver = receiver
    clusterKey = key
    cipherKey = Array(material[Self.cipherKeyBytes])
    ticketKey = Array(material[Self.ticketKeyBytes])
    keyID = UInt32(bigEndianBytes: material[Self.keyIDBytes])
  }

  /// Returns the ticket for one second: a number that only hosts with the key can predict. The kernel's filter requires
  /// it during a flood; see ``FloodGuard``.
  ///
  /// - Parameter second: since 1970, by the receiver's wall clock.
  public func ticket(at second: Int) -> UInt32 {
    UInt32(bigEndianBytes: hmac(of: bigEndianBytes(of: Int64(second)), key: ticketKey).prefix(4))
  }

  public var description: String { "key with ID \(keyID)" }
}
