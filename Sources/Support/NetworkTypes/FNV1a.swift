// A hash that is the same on all nodes and in all versions, unlike Swift's own.

extension Sequence<UInt8> {
  /// The 64-bit FNV-1a hash of the bytes. It does not protect against deliberate collisions.
  @inlinable public var fnv1aHash: UInt64 {
    let offsetBasis: UInt64 = 0xcbf2_9ce4_8422_2325
    let prime: UInt64 = 0x100_0000_01b3
    return reduce(offsetBasis) { hash, byte in (hash ^ UInt64(byte)) &* prime }
  }
}
