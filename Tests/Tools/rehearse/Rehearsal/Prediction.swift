import Configuration
import Testbed

/// What is predicted for one step of a rehearsal, as a client measures it.
struct Prediction: Sendable, Hashable {
  /// The node that holds the addresses afterwards; nil for no node.
  var holder: String?
  /// How long a client gets no answer; nil if nothing is predicted.
  var outage: ClosedRange<Duration>?
  /// How long the move takes at most; nil if nothing is predicted.
  var movedWithin: Duration?
  /// How long to wait for the result.
  var settledWithin: Duration
  var reason: String
}

extension Prediction {
  init(_ predicted: FailoverPrediction, of fault: RehearsalFault, isRepair: Bool, interval: Duration) {
    holder = predicted.after?.rawValue
    if fault.keyword == .service, !(isRepair && predicted.isMove) {
      // A client gets no answer until the addresses have moved, or until the service is back.
      outage = predicted.isMove ? predicted.movedAfter.map { .zero...$0.upperBound } : nil
    } else {
      outage = predicted.noHolder
    }
    let moved = predicted.movedAfter?.upperBound
    movedWithin = isRepair ? nil : moved
    settledWithin = moved ?? (predicted.detection?.upperBound ?? .zero) + interval * 2
    // vipd and the stubs take time to start.
    if isRepair { settledWithin += .seconds(2) }
    reason = predicted.reason
  }
}

extension PredictedRouter {
  /// Predicts a step of a rehearsal, and continues from there.
  mutating func predict(
    _ fault: RehearsalFault, on node: NodeName, isRepair: Bool, interval: Duration
  ) -> Prediction {
    let faults: [Change] =
      switch fault {
      case .stubKilled(_, let trackers): trackers.map { .trackerFails($0) }
      case .node(let fault): [.node(fault)]
      }
    return Prediction(apply(faults, on: node, isRepair: isRepair), of: fault, isRepair: isRepair, interval: interval)
  }
}
