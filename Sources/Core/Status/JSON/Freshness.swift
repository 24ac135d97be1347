/// How new the evidence in a status is. All times but `maxRegularAge` are values of the status's `uptime_seconds`.
public struct Freshness: Codable, Sendable, Hashable {
  /// When this node was last asked for a recheck; nil if it never was.
  @OptionalSeconds public var requestedAt: Duration?
  /// For each node that has responded to a request: its good results are newer than this.
  var recheckedAt: [String: Seconds] = [:]
  /// Likewise, but only for its probes and its files on disk.
  var probedAt: [String: Seconds] = [:]
  /// The time within which a node repeats all its checks and probes without a request.
  @Seconds var maxRegularAge: Duration
  /// When this node has last compared its files on disk with those in effect.
  @Seconds var filesExaminedAt: Duration

  enum CodingKeys: String, CodingKey {
    case requestedAt = "requested_at"
    case recheckedAt = "rechecked_at"
    case probedAt = "probed_at"
    case maxRegularAge = "max_regular_age_seconds"
    case filesExaminedAt = "files_examined_at"
  }

  func hasRechecked(_ node: String, since begin: Duration) -> Bool {
    recheckedAt[node].map { $0.wrappedValue >= begin } ?? false
  }

  func hasProbed(_ node: String, since begin: Duration) -> Bool {
    probedAt[node].map { $0.wrappedValue >= begin } ?? false
  }
}

extension ClusterView {
  func freshness(maxRegularAge: Duration, filesExaminedAt: Duration) -> Freshness {
    Freshness(
      requestedAt: cluster.local.recheck.request,
      recheckedAt: responses(\.responses).mapValues(Seconds.init(wrappedValue:)),
      probedAt: responses(\.probeResponses).mapValues(Seconds.init(wrappedValue:)), maxRegularAge: maxRegularAge,
      filesExaminedAt: filesExaminedAt)
  }
}
