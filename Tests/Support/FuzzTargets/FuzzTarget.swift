/// A parser of untrusted input, and what must hold for any input. libFuzzer generates inputs (Tests/Tools/fuzz). The
/// tests replay the seeds and the kept inputs (`ReplayTests`).
public protocol FuzzTarget: SendableMetatype {
  /// The name on the command line.
  static var name: String { get }
  /// Inputs that reach deep into the parser, for libFuzzer to start with.
  static var seeds: [[UInt8]] { get }
  /// Words that inputs consist of. Empty for binary formats.
  static var words: [String] { get }
  static func check(_ input: [UInt8]) throws(Violation)
}

public let allFuzzTargets: [any FuzzTarget.Type] = [
  AdvertisementTarget.self, NeighborTarget.self, EnvelopeTarget.self, ClusterFileTarget.self, ControlTarget.self,
]

/// A requirement that this input violates.
public struct Violation: Error, CustomStringConvertible {
  public let description: String
}

func require(_ holds: Bool, _ message: @autoclosure () -> String) throws(Violation) {
  guard holds else { throw Violation(description: message()) }
}

/// The checksum of RFC 1071, implemented independently of the code under test.
func onesComplementSum(_ bytes: [UInt8]) -> UInt64 {
  var sum: UInt64 = 0
  for (index, byte) in bytes.enumerated() { sum += UInt64(byte) << (index & 1 == 0 ? 8 : 0) }
  while sum > 0xffff { sum = (sum & 0xffff) + (sum >> 16) }
  return sum
}
