import NetworkTypes
import Simulator

/// For how much of the simulated time each checker was active. A sweep without violations means little otherwise.
public struct CheckerActivity: Sendable {
  /// The time between two samples. Sampling at each step would slow the simulation down.
  static let samplingInterval = Duration.milliseconds(100)

  public private(set) var samples = 0
  /// The number of samples in which each checker was active, in the order of the checkers.
  public private(set) var activeSamples: [Int]

  public init(samples: Int = 0, activeSamples: [Int] = CheckedSimulation.standardCheckers.map { _ in 0 }) {
    self.samples = samples
    self.activeSamples = activeSamples
  }

  public mutating func add(_ other: CheckerActivity) {
    samples += other.samples
    activeSamples = zip(activeSamples, other.activeSamples).map(+)
  }

  /// The share of each standard checker, in percent, by its name.
  public var percentages: [(checker: String, percent: Double)] {
    zip(CheckedSimulation.standardCheckers, activeSamples).map { checker, active in
      ("\(type(of: checker))", Double(active * 1000 / max(samples, 1)) / 10)
    }
  }

  /// Records the samples that are due before `step`. The model does not change between two steps.
  mutating func sample(_ checkers: [any Checker], _ model: ClusterModel, before step: Step) {
    let due = Int(step.time.sinceBoot / Self.samplingInterval) - samples
    guard due > 0 else { return }
    samples += due
    for index in checkers.indices where checkers[index].isActive(model) { activeSamples[index] += due }
  }
}
