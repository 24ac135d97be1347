/// How new the evidence in a status is. All times but `maxRegularAge` are values of the status's `uptime_seconds`.
public struct Freshness: Codable, Sendable, Hashable {
  enum Evidence {
    case all
    /// The probes and the files on disk, without the health checks.
    case probes
  }

  /// When this node was last asked for a recheck; nil if it never was.
  @OptionalSeconds public var requestedAt: Duration?
  /// For each node that has responded to a request: its results are newer than this.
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

  /// Whether vipd has asked the nodes for a recheck at this uptime, or later.
  func hasRequest(since begin: Duration) -> Bool {
    guard let requestedAt else { return false }
    return requestedAt >= begin
  }

  /// Whether a node's evidence is newer than this uptime.
  ///
  /// - Parameter reportedAt: when its last report has arrived, if its regular results count while nobody can ask for others.
  func isNew(_ evidence: Evidence, of node: String, since begin: Duration, reportedAt: Duration? = nil) -> Bool {
    let responses: [String: Seconds] = evidence == .all ? recheckedAt : probedAt
    if let response = responses[node], response.wrappedValue >= begin { return true }
    guard let reportedAt, !hasRequest(since: begin) else { return false }
    return reportedAt - maxRegularAge >= begin
  }
}

extension ClusterView {
  func freshness(maxRegularAge: Duration = .zero, filesExaminedAt: Duration = .zero) -> Freshness {
    Freshness(
      requestedAt: cluster.local.recheck.request, recheckedAt: responses(\.responses),
      probedAt: responses(\.probeResponses), maxRegularAge: maxRegularAge, filesExaminedAt: filesExaminedAt)
  }

  /// For each live node, the latest of this node's requests to which it has given such a response.
  private func responses(_ kind: (Rechecks.Message) -> [String: Duration]) -> [String: Seconds] {
    guard let request = cluster.local.recheck.request else { return [:] }
    var responses: [String: Seconds] = [:]
    for (node, known) in cluster.liveNodes {
      // A later response is one to this node's previous vipd.
      guard let response = kind(known.recheck)[cluster.local.name], response <= request else { continue }
      responses[node] = Seconds(wrappedValue: response)
    }
    return responses
  }
}
