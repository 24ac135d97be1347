import Configuration
import NetworkTypes
import Status

/// The daemon's part of `verify`: decides which jobs the helper has. They report to ``results``.
final class Verifications {
  let results: VerificationResults
  /// The digest of each running verification, by the virtual router's name.
  private var running: [String: String] = [:]
  /// The addresses that each of them leaves out.
  private var omitted: [String: [IPAddress]] = [:]
  /// The virtual routers whose standbys this node, as the holder, connects to.
  private var outageSurveys: Set<String> = []
  /// The other nodes whose hellos arrive.
  private var liveNodes: [String] = []

  init(reportingTo results: VerificationResults) { self.results = results }

  /// Starts the `verify` jobs of `routers`, and ends all other such jobs. Unchanged jobs continue.
  ///
  /// - Parameter omissions: given a verification's addresses, those that it must leave out.
  func apply(
    _ routers: [ClusterConfiguration.VirtualRouterEntry], of cluster: ClusterConfiguration,
    omitting omissions: ([IPAddress]) -> [IPAddress], with helper: HelperLink
  ) {
    var wanted: [String: ClusterConfiguration.Verification] = [:]
    for router in routers { wanted[router.name.rawValue] = cluster.verification(of: router) }
    for (name, digest) in running where wanted[name]?.digest != digest {
      if outageSurveys.remove(name) != nil { helper.end("outage survey \(name)") }
      helper.end("port survey \(name)")
      if wanted[name] == nil { helper.end("verify \(name)") }
    }
    results.expect(wanted)
    for router in routers {
      let name = router.name.rawValue
      guard let verification = wanted[name] else { continue }
      let isNew: Bool = running[name] != verification.digest
      let except: [IPAddress] = omissions(verification.addresses)
      guard omitted.updateValue(except, forKey: name) != except || isNew else { continue }
      results.omit(except, for: name)
      let target = verification.targetDigest
      let job: Job = .verify(digest: verification.digest, except: except.isEmpty ? nil : except)
      helper.start("verify \(name)", job, timeout: AttemptLog.maxAge) { [results] result in
        results.record(result, target: target, omitted: except, for: name)
      }
      if isNew { startPortSurvey(of: name, verification, with: helper) }
    }
    omitted = omitted.filter { wanted[$0.key] != nil }
    running = wanted.mapValues(\.digest)
  }

  /// Begins the port surveys again, so that each result is newer than the knowledge of which nodes are alive.
  func surveyPorts(liveNodes: [String], with helper: HelperLink) {
    self.liveNodes = liveNodes
    for (name, log) in results.logs { startPortSurvey(of: name, log.verification, with: helper) }
    results.recordLiveNodes(liveNodes)
  }

  func repeatPortSurveys(with helper: HelperLink) {
    for name in running.keys { helper.recheck("port survey \(name)") }
  }

  private func startPortSurvey(
    of name: String, _ verification: ClusterConfiguration.Verification, with helper: HelperLink
  ) {
    guard !verification.candidates.isEmpty else { return }
    helper.start("port survey \(name)", .portSurvey(digest: verification.digest, liveNodes: liveNodes)) {
      [results] result in
      if case .portSurvey(let survey, let begin) = result { results.record(survey, begin: begin, for: name) }
    }
  }

  /// Makes this node connect to the standbys of the virtual routers with these names, and of no others.
  func surveyOutages(only names: Set<String>, with helper: HelperLink) {
    for (name, digest) in running where names.contains(name) != outageSurveys.contains(name) {
      results.setOutageSurvey(nil, for: name)
      if names.contains(name) {
        helper.start("outage survey \(name)", .outageSurvey(digest: digest)) { [results] result in
          if case .outageSurvey(let survey) = result { results.setOutageSurvey(survey, for: name) }
        }
      } else {
        helper.end("outage survey \(name)")
      }
    }
    outageSurveys = names.intersection(running.keys)
  }
}
