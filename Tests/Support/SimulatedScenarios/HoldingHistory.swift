import Failover
import NetworkTypes
import Simulator
import VRRP

/// Which nodes held a virtual router's addresses, and when, as far as clients could reach them.
public struct HoldingHistory: Sendable {
  private var spells: [VRID: [Spell]]
  /// What the nodes themselves have recorded.
  private(set) var moves: [(time: Instant, move: Move)] = []

  /// The nodes that held the addresses from `begin` until the next spell.
  public struct Spell: Sendable, Hashable {
    public var begin: Instant
    public var holders: [String]
  }

  init(_ vrids: [VRID]) {
    let start = Spell(begin: Instant(sinceBoot: .zero), holders: [])
    spells = Dictionary(uniqueKeysWithValues: vrids.map { ($0, [start]) })
  }

  /// Ordered by time. The first spell starts with the run.
  public func spells(of vrid: VRID) -> [Spell] { spells[vrid] ?? [] }

  /// How long no node held the addresses between the two times.
  public func unheld(_ vrid: VRID, from begin: Instant, to end: Instant) -> Duration {
    time(vrid, from: begin, to: end) { $0.isEmpty }
  }

  /// How long more than one node held them.
  public func contested(_ vrid: VRID, from begin: Instant, to end: Instant) -> Duration {
    time(vrid, from: begin, to: end) { $0.count > 1 }
  }

  private func time(
    _ vrid: VRID, from begin: Instant, to end: Instant, where counts: ([String]) -> Bool
  ) -> Duration {
    let all = spells(of: vrid)
    let ends = all.dropFirst().map(\.begin) + [end]
    return zip(all, ends).filter { counts($0.0.holders) }
      .map { max(min($0.1, end) - max($0.0.begin, begin), .zero) }
      .reduce(.zero, +)
  }

  mutating func record(_ step: Step, _ model: ClusterModel) {
    for case .moved(_, let move) in step.trace where move.from != move.to { moves.append((step.time, move)) }
    guard step.trace.contains(where: \.mayMoveAddresses) else { return }
    for vrid in model.vrids {
      let holders = model.holders(vrid)
      guard spells[vrid]?.last?.holders != holders else { continue }
      if spells[vrid]?.last?.begin == step.time { spells[vrid]?.removeLast() }
      spells[vrid, default: []].append(Spell(begin: step.time, holders: holders))
    }
  }
}

extension TraceEvent {
  fileprivate var mayMoveAddresses: Bool {
    switch self {
    case .incident, .installed, .removed, .expired, .taken: true
    case .noticed, .sent, .named, .moved, .discarded, .transition, .announced, .learned, .spinning, .polled, .followed,
      .handover, .script:
      false
    }
  }
}
