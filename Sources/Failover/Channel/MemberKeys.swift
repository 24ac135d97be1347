// The keys for one member: those that follow from its pinned public key, and those that follow from `signing` in the cluster file.

import NetworkTypes
import VRRP

/// The keys that follow from one shared secret, for both directions and both lanes.
struct KeySet: Sendable {
  /// The ID of the key in the cluster file; nil if the secret follows from the nodes' key pairs.
  let signingKey: UInt8?
  private let states: Pair
  private let connections: Pair

  struct Pair: Sendable {
    var sending: EnvelopeKey
    var receiving: EnvelopeKey
  }

  init(_ secret: SharedSecret, signingKey: UInt8? = nil, own: IPAddress, member: IPAddress) {
    func pair(_ lane: EnvelopeLane) -> Pair {
      Pair(sending: secret.key(from: own, to: member, in: lane), receiving: secret.key(from: member, to: own, in: lane))
    }
    self.signingKey = signingKey
    states = pair(.states)
    connections = pair(.connections)
  }

  subscript(lane: EnvelopeLane) -> Pair { lane == .states ? states : connections }
}

struct MemberKeys: Sendable {
  /// The public key that this node takes for the member's; nil before the first contact.
  private(set) var pinned: PublicKey?
  /// Whether only the keys of the cluster file count.
  private(set) var areEnforced = false
  private var fromPinned: KeySet?
  private var fromFile: [KeySet] = []
  /// The ID of the file's key that this node seals with; nil if it does not sign.
  private var signingKey: UInt8?

  /// With which this node seals; nil if it has none for this member yet.
  var sending: KeySet? { fromFile.first { keys in keys.signingKey == signingKey } ?? fromPinned }

  /// With which the member may seal.
  var accepted: [KeySet] {
    guard !areEnforced, let fromPinned else { return fromFile }
    return fromFile.isEmpty ? [fromPinned] : fromFile + [fromPinned]
  }

  /// Replaces the pinned key. The old one is void from now on.
  ///
  /// - Parameter keys: nil if the public key is not usable.
  mutating func pin(_ key: PublicKey, giving keys: KeySet?) {
    pinned = key
    fromPinned = keys
  }

  mutating func use(_ signing: Signing?, own: IPAddress, member: IPAddress) {
    fromFile = (signing?.keys ?? []).map { key in
      KeySet(SharedSecret(key), signingKey: key.id, own: own, member: member)
    }
    signingKey = signing?.sendingKey?.id
    areEnforced = signing?.mode == .enforce
  }
}
