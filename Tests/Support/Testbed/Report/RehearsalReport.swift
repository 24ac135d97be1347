// The results of a rehearsal, for the table, the picture, and JSON.

import NetworkTypes
import TextOutput

public struct RehearsalReport: Sendable, Hashable {
  public var cluster: String
  public var routers: [Router] = []
  /// What a reader needs to know about the rows, for example which programs were stubs, and which checks failed from the start.
  public var notes: [String] = []

  /// Whether everything moved as predicted.
  public var isAsPredicted: Bool { routers.allSatisfy { $0.rows.allSatisfy { $0.complaints.isEmpty } } }

  /// Results that are later than predicted by up to this time still count as predicted, because the machine may be busy.
  public static let tolerance = Duration.milliseconds(100)

  /// The results for one virtual router.
  public struct Router: Sendable, Hashable {
    public var name: String
    /// The addresses that clients used, without prefix length.
    public var addresses: [String]
    public var port: UInt16
    public var interval: Duration
    /// In order of preference.
    public var nodes: [String]
    public var rows: [Row] = []
    public var started: Instant
    public var ended: Instant
    /// Which node held the first address at which time, as reported by the nodes' kernels.
    public var holdings: [HolderWatch.Holding] = []
    /// The record of each address's client.
    public var traffic: [TrafficRecord] = []
    /// The longest time without a response while the same node held the address: the machine was too busy. The rows do not
    /// include it.
    public var longestHiccup: Duration = .zero
  }

  /// One step: a fault or its repair.
  public struct Row: Sendable, Hashable {
    /// 1, 2, …, also in the picture.
    public var number: Int
    /// Which repetition: 1, 2, …
    public var run: Int
    public var fault: RehearsalFault
    /// Whether this is the repair of the fault.
    public var isRepair: Bool
    public var node: String
    public var moment: Instant
    /// The nodes that held the addresses before and afterwards. More than one is an error.
    public var before: [String]
    public var after: [String]
    /// Time from the fault until all addresses were on their final node; nil if they did not move, or never settled.
    public var movedAfter: Duration?
    /// The longest time without a response for a client. An outage that does not end counts up to the repair.
    public var outage: Duration
    /// How long two nodes held the address at the same time.
    public var twoHolders: Duration
    /// What became of a connection that was open at that moment; nil if none could be opened.
    package var connection: SlowRequest.Outcome?
    var prediction: Prediction
    /// Differences from the prediction.
    public var complaints: [String]

    public var happening: String { isRepair ? fault.repair : fault.happening }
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
