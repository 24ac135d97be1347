// Encodes a history entry as the flat record that the history file, the HTTP API, and the nodes' reports use.
// Other versions of vipd read and write this record too.

import NetworkTypes

extension HistoryEntry: Codable {
  /// The flat record. It describes a move unless `silence`, `splitBrain`, `isHealthy`, `hasStandby`, or `outage` is set.
  /// A transition does not use it, and is written as its ``ControlEvent``.
  struct Fields: Codable {
    var time: String
    var virtualRouter: String
    @ExplicitNull var from: String?
    @ExplicitNull var to: String?
    var cause: String
    var silence: Seconds?
    var splitBrain: Seconds?
    var isHealthy: Bool?
    var outage: Seconds?
    var observers: [String]?
    var addresses: [IPAddress]?
    var hasStandby: Bool?
    var virtualRouters: [String]?
    /// Only `vipctl history --json` writes a file's entry in this form.
    var fileOn: String?

    enum CodingKeys: String, CodingKey {
      case time, from, to, cause, observers, addresses
      case hasStandby = "has_standby"
      case fileOn = "file_on"
      case virtualRouters = "virtual_routers"
      case virtualRouter = "virtual_router"
      case silence = "silence_seconds"
      case splitBrain = "split_brain_seconds"
      case isHealthy = "healthy"
      case outage = "outage_seconds"
    }
  }

  /// Creates an entry from its flat record, and truncates the node names and the cause as in a ``NodeReport``.
  init(_ fields: Fields) {
    let holder = fields.to.map(NodeReport.short)
    let kind: Kind =
      if let outage = fields.outage {
        .outage(outage.wrappedValue, observers: (fields.observers ?? []).map(NodeReport.short))
      } else if let holder, let silence = fields.silence {
        .silence(silence.wrappedValue, holder: holder)
      } else if let holder, let splitBrain = fields.splitBrain {
        .splitBrain(splitBrain.wrappedValue, holder: holder)
      } else if let holder, let isHealthy = fields.isHealthy {
        .health(isHealthy: isHealthy, holder: holder)
      } else if let holder, let hasStandby = fields.hasStandby {
        .standby(
          isReady: hasStandby, holder: holder, virtualRouters: (fields.virtualRouters ?? []).map(NodeReport.short))
      } else {
        .move(from: fields.from.map(NodeReport.short), to: holder)
      }
    self.init(time: fields.time, virtualRouter: fields.virtualRouter, kind: kind, cause: NodeReport.short(fields.cause))
    addresses = fields.addresses ?? []
  }

  var fields: Fields {
    var fields = Fields(time: time, virtualRouter: virtualRouter, from: from, to: to, cause: cause)
    fields.addresses = addresses.isEmpty ? nil : addresses
    switch kind {
    case .move, .transition: break
    case .file(let node): fields.fileOn = node
    case .silence(let length, _): fields.silence = Seconds(wrappedValue: length)
    case .splitBrain(let length, _): fields.splitBrain = Seconds(wrappedValue: length)
    case .health(let isHealthy, _): fields.isHealthy = isHealthy
    case .outage(let length, let observers):
      fields.outage = Seconds(wrappedValue: length)
      fields.observers = observers
    case .standby(let isReady, _, let names):
      fields.hasStandby = isReady
      fields.virtualRouters = names
    }
    return fields
  }

  /// - Throws: `DecodingError` if a required key is missing, or a value is invalid.
  public init(from decoder: any Decoder) throws {
    if try decoder.container(keyedBy: Fields.CodingKeys.self).contains(.cause) {
      self.init(try Fields(from: decoder))
    } else {
      self.init(try ControlEvent(from: decoder))
    }
  }

  /// - Throws: Only the encoder's own errors.
  public func encode(to encoder: any Encoder) throws {
    guard let transition else { return try fields.encode(to: encoder) }
    try transition.encode(to: encoder)
  }
}

extension Seconds {
  /// Returns nil for 0, which stands for a missing value in a report.
  init?(milliseconds: UInt32) {
    guard milliseconds > 0 else { return nil }
    self.init(wrappedValue: .milliseconds(milliseconds))
  }
}
