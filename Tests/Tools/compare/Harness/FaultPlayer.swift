import HostTools
import NetworkTypes
import Testbed

/// Injects the fault of a case on the nodes and at the times that the case names.
struct FaultPlayer: Sendable {
  /// Each daemon gets the same number of hits, however long its failovers take. It is even, so that a pair ends
  /// on its preferred node, and no failback follows.
  private static let drillHits = 6
  /// From a repair to the next hit.
  private static let drillPause = Duration.seconds(3)
  /// If the address has not moved by then, the fault is repaired anyway.
  private static let maxDrillFault = Duration.seconds(12)

  private let subject: Case
  private let harness: Harness
  /// For each node that can be hit.
  private var injectors: [String: FaultInjector] = [:]

  /// Some faults need changes to the network, so this comes before the daemons start.
  init(_ subject: Case, on harness: Harness) throws {
    self.subject = subject
    self.harness = harness
    let subnet: Subnet = subject.fault == .privateLinkDown ? .private : .public
    for node in subject.setup.nodes where subject.place.includes(node) || subject.length == .drill {
      injectors[node] = try FaultInjector(subject.fault, on: node, of: harness.cluster, interface: subnet.interface)
    }
  }

  /// Returns at the end of the aftermath.
  func play(from begin: Instant) async throws {
    guard subject.length != .drill else { return try await drill(from: begin) }
    try await withThrowingDiscardingTaskGroup { group in
      for injector in injectors.values {
        group.addTask { try await playPeriods(with: injector, from: begin) }
      }
    }
  }

  private func playPeriods(with injector: FaultInjector, from begin: Instant) async throws {
    let end = begin + (subject.length.periods.last?.end ?? .zero) + subject.aftermath
    for period in subject.length.periods {
      try await Task.sleep(until: begin + period.begin)
      try await injector.cause()
      guard let repairTime = period.end else { return try await injector.sustain(until: end) }
      try await injector.sustain(until: begin + repairTime)
      try await injector.repair()
    }
    try await Task.sleep(until: end)
  }

  private func drill(from begin: Instant) async throws {
    var nextHit = begin
    for count in 1...Self.drillHits {
      try await Task.sleep(until: nextHit)
      try await eventually("a node holds the address") { harness.holder() != nil }
      if let victim = harness.holder() { try await hit(victim) }
      // The hits are spread evenly over a check's interval. Otherwise they would multiply the luck of the first one.
      nextHit = begin + .seconds(1) * count / Self.drillHits
      while nextHit < .now() + Self.drillPause { nextHit = nextHit + .seconds(1) }
    }
    try await Task.sleep(for: subject.aftermath)
  }

  /// Keeps the fault up until another node has the address.
  private func hit(_ victim: String) async throws {
    let limit = Instant.now() + Self.maxDrillFault
    try await injectors[victim]?.cause()
    while [victim, nil].contains(harness.holder()), .now() < limit {
      try await injectors[victim]?.sustain(until: .now() + .seconds(1))
    }
    try await injectors[victim]?.repair()
  }
}
