// The random numbers of a simulation. The same seed gives the same numbers on every machine and with every toolchain.

/// Steele, Lea and Flood's SplitMix64.
///
/// This does not use the standard library's functions for random values, because their results may change between versions.
/// Recorded transcripts depend on these numbers.
public struct SplitMix64: RandomNumberGenerator, Sendable, Hashable {
  private var state: UInt64

  public init(seed: UInt64) { state = seed }

  public mutating func next() -> UInt64 {
    state &+= 0x9e37_79b9_7f4a_7c15
    var mixed = state
    mixed = (mixed ^ (mixed >> 30)) &* 0xbf58_476d_1ce4_e5b9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94d0_49bb_1331_11eb
    return mixed ^ (mixed >> 31)
  }

  /// A number in 0..<bound; 0 if the bound is 0 or less. The bias is below 2^-40 for any bound used here.
  public mutating func below(_ bound: Int) -> Int {
    guard bound > 0 else { return 0 }
    return Int(truncatingIfNeeded: next().multipliedFullWidth(by: UInt64(bound)).high)
  }

  /// One of the elements, of which there must be at least one.
  public mutating func one<Element>(of elements: [Element]) -> Element { elements[below(elements.count)] }

  /// True with this probability. Uses no random number if the result is certain, so that a clean network does not change the
  /// sequence.
  public mutating func happens(perMille: Int) -> Bool {
    guard perMille > 0 else { return false }
    return perMille >= 1000 || below(1000) < perMille
  }

  /// A duration in whole microseconds, from zero to `most`, inclusive. Uses no random number if `most` is zero.
  public mutating func duration(upTo most: Duration) -> Duration {
    guard most > .zero else { return .zero }
    return .microseconds(below(most.wholeMicroseconds + 1))
  }
}

extension Duration {
  /// Truncated, not rounded.
  public var wholeMicroseconds: Int {
    Int(components.seconds) * 1_000_000 + Int(components.attoseconds / 1_000_000_000_000)
  }
}
