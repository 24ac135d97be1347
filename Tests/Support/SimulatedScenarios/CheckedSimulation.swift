import NetworkTypes
import Simulator
import VRRP

/// An invariant that every run must keep. Checkers see only the trace and the `ClusterModel` that is made from it, not
/// the simulator, except for a copy on which they can try what the run does not do.
public protocol Checker: Sendable {
  /// Checks one step.
  /// - Parameter model: the cluster after the step.
  /// - Returns: a message for each violation.
  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String]

  /// Tries something on a copy of the simulation, just before a scheduled event happens. Most checkers do nothing.
  /// - Returns: a message for each violation.
  mutating func anticipate(_ incident: ExternalEvent, in simulation: Simulation, _ model: ClusterModel) -> [String]

  /// How often the checker has applied its main rule, with either result. A run without violations proves nothing if
  /// this is 0.
  var verdicts: Int { get }
}

extension Checker {
  public var name: String { "\(Self.self)" }

  public func anticipate(_ incident: ExternalEvent, in simulation: Simulation, _ model: ClusterModel) -> [String] { [] }
}

/// A virtual router on one node, which most checkers use as a key.
struct Place: Hashable, Sendable {
  var node: String
  var vrid: VRID
}

/// A violated invariant.
public struct Violation: Sendable, Hashable, CustomStringConvertible {
  public var time: Instant
  /// The name of the checker.
  public var rule: String
  public var words: String

  public var description: String { "\(time.transcriptText) \(rule): \(words)" }
}

/// A simulation that checkers observe at every step.
public struct CheckedSimulation: Sendable {
  public private(set) var model: ClusterModel
  public private(set) var violations: [Violation] = []
  public private(set) var transcript: Transcript
  /// Which nodes held each virtual router's addresses, and when.
  public private(set) var history: HoldingHistory
  public private(set) var checkers: [any Checker]
  private var simulation: Simulation

  /// - Parameters:
  ///   - random: decides what happens to packets in the network.
  ///   - checkers: the invariants. Default: ``standardCheckers``.
  public init(
    _ cluster: SimulatedCluster, random: SplitMix64, checkers: [any Checker] = CheckedSimulation.standardCheckers,
    detail: Transcript.Detail = .notable
  ) {
    simulation = Simulation(cluster, random: random)
    simulation.attacker = RandomAttacker()
    model = ClusterModel(cluster)
    transcript = Transcript(of: cluster, detail: detail)
    history = HoldingHistory(model.vrids)
    self.checkers = checkers
  }

  /// All invariants.
  public static var standardCheckers: [any Checker] {
    [
      AgreementChecker(), AddressChecker(), StabilityChecker(), AdvertisementChecker(), HandOverChecker(),
      NeighborChecker(), RivalryChecker(), OneHolderChecker(), BlockedVRRPChecker(),
      NetworkChecker(), DemotionChecker(), DampingChecker(), GateChecker(),
    ]
  }

  public mutating func schedule(_ incident: ExternalEvent, at time: Instant) {
    simulation.schedule(incident, at: time)
  }

  /// Runs up to and including `end`.
  public mutating func run(until end: Instant) {
    var upcoming: (incident: ExternalEvent, simulation: Simulation)?
    while let step = simulation.next(until: end, beforeIncident: { upcoming = ($0, $1) }) {
      if let (incident, copy) = upcoming.take() { anticipate(incident, in: copy) }
      observe(step)
    }
    observe(Step(time: end, trace: []))
  }

  /// Runs ``FinalCheck`` as if the last fault ended now. The simulation itself does not change.
  ///
  /// - Parameter reloads: give all nodes the same file.
  mutating func runFinalCheck(reloads: [ExternalEvent] = []) {
    violations += FinalCheck.violations(of: simulation, model, reloads: reloads)
  }

  /// Adds a violation that only a comparison with another run shows.
  mutating func report(_ violation: Violation) { violations.append(violation) }

  private mutating func anticipate(_ incident: ExternalEvent, in copy: Simulation) {
    for index in checkers.indices {
      for words in checkers[index].anticipate(incident, in: copy, model) {
        violations.append(Violation(time: copy.now, rule: checkers[index].name, words: words))
      }
    }
  }

  private mutating func observe(_ step: Step) {
    model.take(step)
    transcript.record(step)
    history.record(step, model)
    for index in checkers.indices {
      for words in checkers[index].observe(step, model) {
        violations.append(Violation(time: step.time, rule: checkers[index].name, words: words))
      }
    }
  }
}
