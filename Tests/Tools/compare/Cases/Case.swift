import Simulator
import Testbed

/// One point in the product of all dimensions. Its name says everything, so the name is enough to play it again.
struct Case: Hashable, Sendable {
  let fault: Fault
  let place: Place
  let length: Length
  let setup: Setup

  /// `host-pause/holder/2s/three+script`
  var name: String { "\(fault.rawValue)/\(place.rawValue)/\(length.rawValue)/\(setup.name)" }

  /// Where clients connect to. A loss of IPv6 is a fault only if it takes IPv4 with it.
  var clientAddresses: [String] { fault == .ipv6Loss ? [setup.serviceAddresses[0]] : setup.serviceAddresses }

  /// How long clients are watched after the last step of the fault. A first failback waits for 10 s.
  var aftermath: Duration {
    switch (fault, length) {
    // A stopped vipd keeps connections for 15 s.
    case (.stop, .forGood), (.drain, .forGood): .seconds(25)
    // Both of keepalived's nodes stay master, and each announces the address again after 60 s.
    case (.portDropsIP, .forGood) where setup.features.isEmpty: .seconds(75)
    default: .seconds(15)
    }
  }

  /// Why this case cannot be played; nil if it can.
  private var contradiction: String? {
    if let contradiction = setup.contradiction { return contradiction }
    if let obstacle = fault.obstacle(in: setup) { return "\(fault.rawValue) \(obstacle)" }
    guard fault.lengths.contains(length) else {
      return "the length of \(fault.rawValue) is \(fault.lengths.map(\.rawValue).joined(separator: " or "))"
    }
    if fault == .drain, place == .all { return "a drain needs a node that is not drained" }
    if length == .drill, place != .holder { return "a drill follows the holder" }
    return nil
  }
}

/// A mistake in a case's name, or in the list of accepted losses.
struct InputError: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

// MARK: - By name

extension Case {
  init(name: String) throws {
    func parse<Word: CaseIterable & RawRepresentable<String>>(_ text: Substring) throws -> Word {
      if let word = Word(rawValue: String(text)) { return word }
      throw InputError("\(name): '\(text)' is none of \(Word.allCases.map(\.rawValue).joined(separator: ", "))")
    }

    let parts = name.split(separator: "/")
    guard parts.count == 4 else {
      throw InputError("\(name): a name is FAULT/PLACE/LENGTH/SET-UP, for example host-pause/holder/2s/plain")
    }
    fault = try parse(parts[0])
    place = try parse(parts[1])
    length = try parse(parts[2])
    let features = parts[3] == "plain" ? [] : parts[3].split(separator: "+", omittingEmptySubsequences: false)
    setup = Setup(features: Set(try features.map(parse)))
    if let contradiction { throw InputError("\(name): \(contradiction)") }
  }
}

// MARK: - By chance

extension Case {
  /// Different cases. The same seed gives the same cases on every machine.
  static func drawn(count: Int, seed: UInt64) -> [Case] {
    var random = SplitMix64(seed: seed)
    var cases: [Case] = []
    while cases.count < count {
      // The fault is drawn first. Otherwise one that needs a certain set-up would hardly ever come up.
      let fault = random.one(of: Fault.allCases)
      var candidate = Case(fault, using: &random)
      while candidate.contradiction != nil { candidate = Case(fault, using: &random) }
      if !cases.contains(candidate) { cases.append(candidate) }
    }
    return cases
  }

  /// Half of the faults hit the holder, and each dimension of the set-up is plain more often than not.
  private init(_ fault: Fault, using random: inout SplitMix64) {
    self.fault = fault
    place = random.one(of: [.holder, .holder, .standby, .all])
    length = random.one(of: fault.lengths)
    var features: Set<Feature> = []
    for dimension in Feature.dimensions where random.happens(perMille: 220 * dimension.count) {
      features.insert(random.one(of: dimension))
    }
    setup = Setup(features: features)
  }
}
