import NetworkTypes
import Testbed
import TextOutput

/// The results of a rehearsal, for the table, the picture, and JSON.
struct RehearsalReport: Sendable, Hashable {
  var cluster: String
  var routers: [Router] = []
  /// What a reader needs to know about the rows, for example which programs were stubs, and which checks failed from the start.
  var notes: [String] = []

  /// Whether everything moved as predicted.
  var isAsPredicted: Bool { routers.allSatisfy { $0.rows.allSatisfy { $0.complaints.isEmpty } } }

  /// Results that are later than predicted by up to this time still count as predicted, because the machine may be busy.
  static let tolerance = Duration.milliseconds(100)

  /// The results for one virtual router.
  struct Router: Sendable, Hashable {
    var name: String
    /// The addresses that clients used, without prefix length.
    var addresses: [String]
    var port: UInt16
    var interval: Duration
    /// In order of preference.
    var nodes: [String]
    var rows: [Row] = []
    var startedAt: Instant
    var endedAt: Instant
    /// Which node held the first address at which time, as reported by the nodes' kernels.
    var holdings: [HolderWatch.Holding] = []
    /// The record of each address's client.
    var traffic: [TrafficRecord] = []
    /// The longest time without a response while the same node held the address: the machine was too busy. The rows do not
    /// include it.
    var longestHiccup: Duration = .zero
  }

  /// One step: a fault or its repair.
  struct Row: Sendable, Hashable {
    /// 1, 2, …, also in the picture.
    var number: Int
    /// Which repetition: 1, 2, …
    var run: Int
    var fault: RehearsalFault
    /// Whether this is the repair of the fault.
    var isRepair: Bool
    var node: String
    var moment: Instant
    /// The nodes that held the addresses before and afterwards. More than one is an error.
    var before: [String]
    var after: [String]
    /// Time from the fault until all addresses were on their final node; nil if they did not move, or never settled.
    var movedAfter: Duration?
    /// The longest time without a response for a client. An outage that does not end counts up to the repair.
    var outage: Duration
    /// How long two nodes held the address at the same time.
    var twoHolders: Duration
    /// What became of a connection that was open at that moment; nil if none could be opened.
    var connection: SlowRequest.Outcome?
    var prediction: Prediction
    /// Differences from the prediction.
    var complaints: [String]

    var happening: String { isRepair ? fault.repair : fault.happening }
  }
}

extension RehearsalReport.Row {
  /// Compares the result with the prediction.
  static func complaints(
    after: [String], movedAfter: Duration?, outage: Duration, moves: Int, beforeWas holder: String?,
    _ prediction: Prediction
  ) -> [String] {
    var complaints: [String] = []
    if after != [prediction.holder].compactMap({ $0 }) {
      complaints.append("expected at \(prediction.holder ?? "no node")")
    }
    let late = RehearsalReport.tolerance
    if let most = prediction.outage?.upperBound, outage > most + late {
      complaints.append("\((outage - most).inWords) longer than predicted")
    } else if let most = prediction.movedWithin, let movedAfter, movedAfter > most + late {
      complaints.append("moved \((movedAfter - most).inWords) later than predicted")
    }
    let expectedMoves = prediction.holder == holder ? 0 : 1
    if moves > expectedMoves {
      complaints.append(
        expectedMoves == 0 && moves == 1 ? "moved, but should have stayed" : "moved \(moves) times")
    }
    return complaints
  }
}
