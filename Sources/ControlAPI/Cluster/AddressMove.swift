// When addresses moved, and why. One node records each move (`MoveRecorder`), and the nodes' reports carry it to all others.

import Failover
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
  /// Set if the entry is no move, but tells of a silence of this length. `from` and `to` are both the holder then.
  public var silence: Seconds?

  enum CodingKeys: String, CodingKey {
    case time, from, to, cause
    case virtualRouter = "virtual_router"
    case silence = "silence_seconds"
  }
}

extension AddressMove {
  /// A move that this node records now.
  package init(_ move: Move) {
    // In whole milliseconds, as the other nodes get it.
    let silence = move.silence.map { Seconds(wrappedValue: .milliseconds(Int($0 / .milliseconds(1)))) }
    self.init(
      time: (Duration.wallClock - move.age).timestamp(), virtualRouter: move.virtualRouter, from: move.from,
      to: move.to,
      cause: move.cause, silence: silence)
    shorten()
  }

  /// Tells moves apart, and puts them in the same order on all nodes.
  package var key: String { "\(time) \(virtualRouter) \(from ?? "") \(to ?? "")" }

  mutating func shorten() {
    (from, to, cause) = (from.map(NodeReport.short), to.map(NodeReport.short), NodeReport.short(cause))
  }
}
