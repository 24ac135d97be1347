// Converts an `AddressSummary` to and from JSON, where the successor is spread over four keys: `next`, `ready`,
// `reason`, and `next_unknown`.

import Failover

extension AddressSummary: Codable {
  /// A concern; nil if only a later version knows it.
  private struct KnownConcern: Codable {
    let concern: Concern?

    init(_ concern: Concern) { self.concern = concern }
    init(from decoder: any Decoder) { concern = try? Concern(from: decoder) }
    func encode(to encoder: any Encoder) throws { try concern.encode(to: encoder) }
  }

  private struct Fields: Codable {
    var virtualRouter: String
    var addresses: [String]
    var holders: [String]
    @OptionalSeconds var since: Duration?
    @ExplicitNull var next: String?
    var isReady: Bool
    var reason: String?
    @OmittedIfFalse var isNextUnknown: Bool = false
    var state: AddressSummary.State
    var checks: CheckSummary?
    var outsideView: OutsideView?
    var isPinned: Bool
    var movesLastHour: Int
    @OmittedIfFalse var areHooksUnfinished: Bool = false
    var outlook: Outlook
    var concerns: [String: [KnownConcern]]?

    enum CodingKeys: String, CodingKey {
      case addresses, holders, next, reason, state, checks, outlook, concerns
      case outsideView = "outside_view"
      case isNextUnknown = "next_unknown"
      case isPinned = "pinned"
      case movesLastHour = "moves_last_hour"
      case areHooksUnfinished = "hooks_unfinished"
      case virtualRouter = "virtual_router"
      case since = "since_seconds"
      case isReady = "ready"
    }

    var successor: SuccessorStatus {
      if isNextUnknown { return .unknown(reason: reason) }
      if let node = next { return isReady ? .ready(node: node) : .notReady(node: node, reason: reason) }
      if isReady { return .nextPrimary }
      guard let reason else { return .noHolder }
      return .nobody(reason: reason)
    }
  }

  /// - Throws: `DecodingError` if a required key is missing, or a value is invalid.
  public init(from decoder: any Decoder) throws {
    let fields = try Fields(from: decoder)
    self.init(
      virtualRouter: fields.virtualRouter, addresses: fields.addresses, holders: fields.holders, since: fields.since,
      successor: fields.successor, state: fields.state, checks: fields.checks,
      outsideView: fields.outsideView, isPinned: fields.isPinned, movesLastHour: fields.movesLastHour,
      areHooksUnfinished: fields.areHooksUnfinished, outlook: fields.outlook,
      readiness: Readiness(concerns: fields.concerns?.mapValues { $0.compactMap(\.concern) } ?? [:]))
  }

  /// - Throws: Only the encoder's own errors.
  public func encode(to encoder: any Encoder) throws {
    let fields = Fields(
      virtualRouter: virtualRouter, addresses: addresses, holders: holders, since: since, next: successor.node,
      isReady: successor.isReady, reason: successor.reason, isNextUnknown: successor.isUnknown,
      state: state, checks: checks, outsideView: outsideView, isPinned: isPinned,
      movesLastHour: movesLastHour, areHooksUnfinished: areHooksUnfinished, outlook: outlook,
      concerns: readiness.concerns.isEmpty ? nil : readiness.concerns.mapValues { $0.map(KnownConcern.init) })
    try fields.encode(to: encoder)
  }
}
