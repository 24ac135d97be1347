/// How new the evidence in a status is. All times but `maxRegularAge` are values of the status's `uptime_seconds`.
public struct Freshness: Codable, Sendable, Hashable {
  /// When this node was last asked for a recheck; nil if it never was.
  @OptionalSeconds public var requestedAt: Duration?
  /// For each node that has responded to a request: its good results are newer than this.
  var recheckedAt: [String: Seconds] = [:]
  /// The nodes whose vipd is too old to respond.
  var olderNodes: [String] = []
  /// The time within which a node repeats all its checks and probes without a request.
  @Seconds var maxRegularAge: Duration
  /// When this node has last compared its files on disk with those in effect.
  @Seconds var filesExaminedAt: Duration

  enum CodingKeys: String, CodingKey {
    case requestedAt = "requested_at"
    case recheckedAt = "rechecked_at"
    case olderNodes = "older_nodes"
    case maxRegularAge = "max_regular_age_seconds"
    case filesExaminedAt = "files_examined_at"
  }
}

extension ClusterView {
  func freshness(maxRegularAge: Duration, filesExaminedAt: Duration) -> Freshness {
    let request: Duration? = cluster.local.recheck.request
    var freshness = Freshness(requestedAt: request, maxRegularAge: maxRegularAge, filesExaminedAt: filesExaminedAt)
    for (node, known) in cluster.liveNodes {
      if known.recheck == nil { freshness.olderNodes.append(node) }
      // A later response is one to this node's previous vipd.
      guard let request, let response = known.recheck?.responses[cluster.local.name], response <= request else {
        continue
      }
      freshness.recheckedAt[node] = Seconds(wrappedValue: response)
    }
    return freshness
  }
}
