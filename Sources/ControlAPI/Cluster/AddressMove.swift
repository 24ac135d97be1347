// When addresses moved, and why: one line for each move, from the transitions of all nodes. Pure.

import TextOutput

public struct AddressMove: Codable, Sendable, Hashable {
  /// As in ``ControlEvent``.
  public var time: String
  public var virtualRouter: String
  /// Nil (null in JSON) if no node held the addresses before.
  @ExplicitNull public var from: String?
  /// Nil (null in JSON) if no node holds them since.
  @ExplicitNull public var to: String?
  /// `proxy failed on web1: connection refused`
  public var cause: String

  enum CodingKeys: String, CodingKey {
    case time, from, to, cause
    case virtualRouter = "virtual_router"
  }
}

extension AddressMove {
  /// The cause of a transition that continues where the same node's last one ended.
  package static let restart = "vipd was restarted"

  /// The old holder's last transition may be seconds before or after the new one's: the nodes' clocks differ.
  private static let tolerance = Duration.seconds(5)

  /// - Parameter transitions: those of all nodes, each with its node.
  package static func moves(in transitions: [ControlEvent]) -> [AddressMove] {
    let events = transitions.compactMap { event in
      Duration(timestamp: event.time).map { Known(event: event, time: $0) }
    }.sorted { $0.time < $1.time }
    return Dictionary(grouping: events) { $0.event.virtualRouter ?? "" }.values.flatMap(movesOfOne)
      .sorted { ($0.time, $0.virtualRouter) < ($1.time, $1.virtualRouter) }
  }

  private struct Known {
    var event: ControlEvent
    var time: Duration

    var cause: String { event.cause ?? event.message }
  }

  /// - Parameter events: the transitions of one virtual router, the oldest first.
  private static func movesOfOne(_ events: [Known]) -> [AddressMove] {
    var moves: [AddressMove] = []
    var holder: String?
    func isNear(_ one: Known, _ other: Known) -> Bool {
      (one.time < other.time ? other.time - one.time : one.time - other.time) < tolerance
    }
    for known in events {
      let event = known.event
      guard let node = event.node else { continue }
      var move = AddressMove(
        time: event.time, virtualRouter: event.virtualRouter ?? "", from: holder, to: nil, cause: known.cause)
      if event.to == .active {
        guard holder != node else { continue }
        // The kernel has served in the meantime.
        if event.cause == restart, let last = moves.last, last.to == nil, last.from == node {
          moves.removeLast()
          holder = node
          continue
        }
        // The old holder may have died before it reported that it was Active.
        let hasLeft = moves.last.map { $0.to == nil && $0.from == event.predecessor } ?? false
        if !hasLeft { move.from = event.predecessor ?? holder }
        // After a restart, this node no longer knows the older transitions of the others.
        if !hasLeft, let last = moves.indices.last, moves[last].to == nil { moves[last].to = event.predecessor }
        // Not a release from an earlier or a later time as holder.
        let own = events.filter { $0.event.node == move.from }
        let begin = own.lastIndex { $0.event.to == .active && $0.time <= known.time }.map { $0 + 1 } ?? 0
        let release = own[begin...].first { $0.event.from == .active && isNear($0, known) }
        move.to = node
        move.cause = release?.cause ?? known.cause
        holder = node
      } else {
        guard event.from == .active, holder == node else { continue }
        let successor = events.last { successor in
          successor.event.to == .active && successor.event.node != node && isNear(successor, known)
            && !events.contains {
              $0.event.node == successor.event.node && $0.event.from == .active
                && (successor.time...max(successor.time, known.time)).contains($0.time)
            }
        }
        if let successor {
          // Usually, its own transition follows, which is the move. But after an election with two winners, the better one has been Active
          // all the time.
          if successor.time < known.time {
            if moves.last?.to == node, moves.last?.from == successor.event.node { moves.removeLast() }
            holder = successor.event.node
          }
          continue
        }
        holder = nil
      }
      moves.append(move)
    }
    return moves
  }
}
