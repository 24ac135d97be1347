import NetworkTypes
import Testbed
import TextOutput

/// What one run has cost the clients, and the rule that says when one daemon is worse than the other.
struct Outcome: Sendable, Codable {
  /// Connections that stay open, and broke.
  var failedOpen = 0
  /// New connections that were refused or reset, or timed out.
  var failedNew = 0
  /// Connections that hung for more than a second while they were open, and did not fail.
  var delayed = 0
  /// The idle connections among the failed ones that got no reset. They do not count in the verdict.
  var lostSilently = 0
  /// All new connections.
  var opened = 0
  var secondsWithoutService = 0.0
  var moves = 0
  /// Whether the preferred node should have had the address back by the end, and had not. That move is not counted.
  var isFailbackPending = false
  /// Whether `vipctl probe` said OK or "reachable" on any node when clients had been failing for more than 3 s.
  var hasFalseOk = false
  /// Whether it said that the address fails when clients had been served for more than 3 s.
  var hasFalseAlarm = false
  /// The longest time for which the clients themselves did not run. The other numbers are no more exact than this.
  var secondsStalled = 0.0

  var failed: Int { failedOpen + failedNew }

  /// Whether this has cost more than half a second's worth of clients beyond `other`, in connections or in time.
  /// A gain in one does not make up for a loss in the other.
  func isWorse(than other: Outcome) -> Bool { extraCost(over: other) > 10 }

  /// Whether `other` has cost more than a second's worth of clients beyond this. Checks run once a second, so a
  /// narrower win can be chance.
  func isBetter(than other: Outcome) -> Bool { other.extraCost(over: self) > 20 }

  /// The largest difference in any measure, in connections.
  private func extraCost(over other: Outcome) -> Int {
    let extraTime = secondsWithoutService - other.secondsWithoutService
    let extraUnserved = Int((extraTime / ClientRecord.visitInterval.inSeconds).rounded())
    let extraFailed = failed - other.failed
    // A connection that hangs is no loss beside one that fails.
    let extraDisturbed = extraFailed + delayed - other.delayed
    return max(extraFailed, extraDisturbed, extraUnserved)
  }
}

extension Outcome {
  init(_ record: ClientRecord, moves: Int, probeAnswers: [ProbeAnswer]) {
    self.init(
      failedOpen: record.brokenOpenConnections,
      failedNew: record.failedVisits,
      delayed: record.delayedConnections,
      lostSilently: record.silentlyLostConnections,
      opened: record.visitCount,
      secondsWithoutService: record.timeWithoutService.inSeconds,
      moves: moves,
      hasFalseOk: probeAnswers.contains { $0.claim == .works && record.failingTime(at: $0.time) > .seconds(3) },
      hasFalseAlarm: probeAnswers.contains { $0.claim == .fails && record.wasServed(for: .seconds(3), until: $0.time) },
      secondsStalled: record.maxStall.inSeconds)
  }
}

/// The runs that were played at the same time, with the same phase.
struct Round: Sendable, Codable {
  var vipd: Outcome
  var keepalived: Outcome
  /// Nil if the set-up has no check that could have a weight.
  var weightedKeepalived: Outcome?

  subscript(contender: Contender) -> Outcome {
    switch contender {
    case .vipd: vipd
    case .keepalived: keepalived
    case .weightedKeepalived: weightedKeepalived ?? keepalived
    }
  }

  /// False if the machine was so busy that the clients could not measure.
  var isReliable: Bool {
    [vipd, keepalived, self[.weightedKeepalived]].allSatisfy { $0.secondsStalled < ClientRecord.maxWait.inSeconds }
  }
}

/// All runs of one case.
struct CaseResult: Sendable, Decodable {
  enum Verdict: String, Sendable, Codable {
    case better, same, worse
    /// A run could not be played, or too few were reliable.
    case unknown
  }

  let name: String
  let runs: [Round]
  /// Why runs could not be played.
  let errors: [String]

  /// The configurations of keepalived that have run.
  var rivals: [Contender] {
    runs.first?.weightedKeepalived == nil ? [.keepalived] : [.keepalived, .weightedKeepalived]
  }

  /// The rival against which vipd does worst. Of two with the same verdict, the one with fewer failed connections.
  var bestRival: Contender {
    let byFailures = rivals.sorted { median(\.failed, of: $0) < median(\.failed, of: $1) }
    for wanted in [Verdict.worse, .unknown, .same] {
      if let rival = byFailures.first(where: { verdict(against: $0) == wanted }) { return rival }
    }
    return byFailures[0]
  }

  var verdict: Verdict { verdict(against: bestRival) }

  /// What at least two reliable runs say about vipd.
  private func verdict(against rival: Contender) -> Verdict {
    let reliable = runs.filter(\.isReliable)
    let losses = reliable.count { $0.vipd.isWorse(than: $0[rival]) }
    let wins = reliable.count { round in
      // A failback that vipd has only postponed will cost connections too.
      let hasUncountedMove = round.vipd.isFailbackPending && !round[rival].isFailbackPending
      return !hasUncountedMove && round.vipd.isBetter(than: round[rival])
    }
    if losses >= 2 { return .worse }
    guard errors.isEmpty, reliable.count - losses >= 2 else { return .unknown }
    return wins >= 2 ? .better : .same
  }

  /// Whether that happened in any run.
  var hasFalseOk: Bool { runs.contains(where: \.vipd.hasFalseOk) }
  var hasFalseAlarm: Bool { runs.contains(where: \.vipd.hasFalseAlarm) }

  /// Zero without runs.
  func median<Value: Comparable & AdditiveArithmetic>(_ value: KeyPath<Outcome, Value>, of contender: Contender)
    -> Value
  {
    let sorted = runs.map { $0[contender][keyPath: value] }.sorted()
    return sorted.isEmpty ? .zero : sorted[sorted.count / 2]
  }
}

extension CaseResult: Encodable {
  /// Scripts get the verdict too.
  func encode(to encoder: any Encoder) throws {
    let object: JSONObject = ["name": name, "verdict": verdict, "runs": runs, "errors": errors]
    try object.encode(to: encoder)
  }
}
