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
  /// Set if the entry is no move, but tells that the holder's service has failed (false) or works again (true).
  public var served: Bool?

  /// Whether the addresses have changed their holder.
  public var isMove: Bool { from != to }

  enum CodingKeys: String, CodingKey {
    case time, from, to, cause, served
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
      time: Duration.wallClock.timestamp(), virtualRouter: move.virtualRouter, from: move.from,
      to: move.to,
      cause: move.cause, silence: silence)
    shorten()
  }

  /// The entry that the holder adds if the history does not say yet whether its clients are served.
  ///
  /// - Parameters:
  ///   - role: the holder's own.
  ///   - history: the oldest first.
  ///   - now: time since 1970.
  package init?(serviceOf role: NodeReport.Role, on node: String, history: [AddressMove], at now: Duration) {
    guard role.state == .active, role.impact != .unknown else { return nil }
    let isServed = role.impact == .harmless
    let last = history.last { entry in entry.virtualRouter == role.name && entry.silence == nil }
    // A move ends an outage. If the new holder's service fails too, the new holder says so.
    guard isServed != (last?.served ?? true) else { return nil }
    // The successor has already recorded that it takes over.
    if let last, last.isMove, last.from == node, last.to != nil { return nil }
    // The last entry may be from a node whose clock is ahead.
    let earliest = last.flatMap { entry in Duration(timestamp: entry.time) }.map { time in time + .milliseconds(1) }
    let cause = isServed ? "clients are served again" : "clients are not served: \(role.problem ?? "unknown")"
    self.init(
      time: max(now, earliest ?? now).timestamp(), virtualRouter: role.name, from: node, to: node, cause: cause,
      served: isServed)
    shorten()
  }

  /// Tells moves apart, and puts them in the same order on all nodes.
  package var key: String { "\(time) \(virtualRouter) \(from ?? "") \(to ?? "")" }

  mutating func shorten() {
    (from, to, cause) = (from.map(NodeReport.short), to.map(NodeReport.short), NodeReport.short(cause))
  }
}
