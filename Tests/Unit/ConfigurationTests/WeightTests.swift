// Priorities, weights, and which node holds the address after a failure.

import Configuration
import NetworkTypes
import Testing
import VRRP

/// A cluster with these priorities and tracker weights. An empty list leaves the priorities out; nil leaves the weight
/// out.
private func weighted(_ priorities: [Int], nodes: Int? = nil, weights: [Int?]) -> String {
  let nodeLines = (0..<(nodes ?? priorities.count)).map { index in
    let priority = priorities.isEmpty ? "" : ", priority: \(priorities[index])"
    return "  - {name: n\(index + 1), address: 10.0.0.\(index + 1)\(priority)}"
  }
  let trackers = weights.enumerated().map { index, weight in
    "  t\(index + 1): {process: p\(weight.map { ", weight: \($0)" } ?? "")}"
  }
  let track = (1...weights.count).map { "t\($0)" }.joined(separator: ", ")
  return clusterFile(
    nodes: "nodes:\n" + nodeLines.joined(separator: "\n"), trackers: "trackers:\n" + trackers.joined(separator: "\n"),
    routers: "virtual_routers:\n  - {name: web, vrid: 1, addresses: [10.0.0.99/24], track: [\(track)]}")
}

private func router(_ text: String) throws -> ClusterConfiguration.VirtualRouterEntry {
  try #require(try configuration(text).virtualRouters.first)
}

@Suite struct PriorityTests {
  @Test("Default priorities fall from 250 in steps of 10")
  func prioritiesThatAreLeftOut() throws {
    #expect(
      try configuration(weighted([], nodes: 4, weights: [nil])).nodes.map(\.priority.rawValue) == [250, 240, 230, 220])
    #expect(try configuration(weighted([], nodes: 25, weights: [-253])).nodes.last?.priority.rawValue == 10)
    #expect(
      diagnostics(of: weighted([], nodes: 26, weights: [nil])) == [
        "2:1: error: more than 25 nodes need explicit priorities"
      ])
  }

  @Test("An address owner has priority 255 at any position in a virtual router's list")
  func ownerInAnotherOrder() throws {
    let text = clusterFile(
      nodes:
        "nodes:\n  - {name: a, address: 10.0.0.1, priority: 255}\n  - {name: b, address: 10.0.0.2, priority: 100}\n"
        + "  - {name: c, address: 10.0.0.3, priority: 50}",
      trackers: "",
      routers: "virtual_routers:\n  - {name: web, vrid: 1, addresses: [10.0.0.99/24], nodes: [c, b, a]}")
    let candidates = try router(text).candidates
    #expect(candidates.map(\.node.rawValue) == ["c", "b", "a"])
    #expect(candidates.map(\.priority.rawValue) == [100, 50, 255])
  }

  @Test("A weight must also move the address to the third node, in case the second one is down")
  func laterStandby() throws {
    let outcome = ClusterFile.parse(text: weighted([100, 90, 80], weights: [-20]), fileName: "test")
    #expect(CheckReport(outcome).exitCode(strict: true) != 0)
    #expect(
      outcome.diagnostics.flatMap(\.details) == ["t1 fails on n1 (n2 away): 100 → 80, n3 (80) does not take over"])
    #expect(diagnostics(of: weighted([100, 90, 80], weights: [-21])) == [])
    #expect(diagnostics(of: weighted([100, 90, 80], weights: [-20, -20])) == [])
  }

  @Test("With when_all_fail: release, any failure moves the address, whatever the weight")
  func releasingMovesTheAddress() throws {
    func findings(_ policy: String) -> [String] {
      diagnostics(
        of: weighted([200, 100], weights: [-10]).replacing(
          "track: [t1]", with: "track: [t1], when_all_fail: \(policy)"))
    }
    #expect(findings("keep").contains { $0.contains("no failure of a check can move the address") })
    #expect(findings("release").allSatisfy { !$0.contains("can move the address") && !$0.contains("too small") })
  }

  /// Without a `weight`, a node with a failed tracker must rank below every node with fewer failed trackers. If that
  /// does not hold for every combination of failures, the file gets a warning.
  @Test func automaticWeightsKeepTheirPromiseOrWarn() throws {
    var random = SplitMix64(seed: 1)
    var kept = 0
    for _ in 0..<400 {
      let count = Int.random(in: 2...5, using: &random)
      let low = Int.random(in: 1...254, using: &random)
      let priorities = (0..<count).map { _ in
        Int.random(in: low...min(254, low + Int.random(in: 0...120, using: &random)), using: &random)
      }
      var weights = [Int?](repeating: nil, count: Int.random(in: 1...4, using: &random))
      if Bool.random(using: &random) { weights.append(Int.random(in: -20...20, using: &random)) }
      let outcome = ClusterFile.parse(text: weighted(priorities, weights: weights), fileName: "f")
      let router = try #require(try outcome.get().virtualRouters.first)
      let isWarned = outcome.diagnostics.contains { $0.message.contains("may rank no lower") }
      #expect(promiseHolds(in: router) == !isWarned, "\(priorities) \(weights)")
      if !isWarned { kept += 1 }
    }
    #expect(kept > 100)
  }

  /// Tries every set of failed automatic trackers on every pair of nodes. The other trackers are up.
  private func promiseHolds(in router: ClusterConfiguration.VirtualRouterEntry) -> Bool {
    let automatic = router.trackers.filter(\.isAutomatic).map(\.tracker)
    let outcomes = router.candidates.flatMap { candidate in
      subsets(of: automatic).map {
        (candidate.node, $0.count, router.effectivePriority(of: candidate.priority, failed: $0))
      }
    }
    return outcomes.allSatisfy { node, failures, priority in
      outcomes.allSatisfy { otherNode, otherFailures, otherPriority in
        guard node != otherNode, failures > otherFailures, let priority, let otherPriority else { return true }
        return priority < otherPriority
      }
    }
  }

  @Test func threeNodesWithBothLeftOutHaveRoomForTenFailures() throws {
    #expect(diagnostics(of: weighted([], nodes: 3, weights: Array(repeating: nil, count: 11))) == [])
    let tooMany = diagnostics(of: weighted([], nodes: 3, weights: Array(repeating: nil, count: 13)))
    let place = "\(5 + 1 + 13 + 2):12"
    #expect(
      tooMany == [
        "\(place): warning: virtual router 'web': a node with 12 failed checks may rank no lower than one with 11"
      ])
  }

  @Test("Priorities that are too far apart for automatic weights get a warning")
  func explicitPrioritiesThatAreTooFarApart() {
    #expect(diagnostics(of: weighted([200, 100, 50], weights: [nil])) == [])
    #expect(
      diagnostics(of: weighted([200, 100, 50], weights: [nil, nil])) == [
        "3:45: warning: virtual router 'web': a node with 2 failed checks may rank no lower than one with 1"
      ])
  }

  @Test("Weights change the priority within 1–254, except for an address owner")
  func effectivePriorities() throws {
    let router = try router(weighted([200, 100], weights: [-120, 20, 0]))
    func effective(_ priority: Int, _ failed: String...) -> UInt8? {
      router.effectivePriority(of: Priority(clamping: priority), failed: Set(failed.map { TrackerName($0)! }))?.rawValue
    }
    #expect(effective(200) == 220)
    #expect(effective(200, "t1") == 100)
    #expect(effective(200, "t2") == 200)
    #expect(effective(200, "t1", "t2") == 80)
    #expect(effective(200, "t3") == nil)
    #expect(effective(100, "t1") == 1)
    #expect(effective(250) == 254)
    let all = Set(router.trackers.map(\.tracker))
    #expect(router.effectivePriority(of: .addressOwner, failed: all) == .addressOwner)
  }
}

@Suite struct FailoverCaseTests {
  /// Compares the result with trying every set of failures.
  @Test("The analysis of which checks can move the address agrees with trying all combinations")
  func whatCanMoveIsFoundExactly() throws {
    var random = SplitMix64(seed: 2)
    var tally: [Bool: Int] = [:]
    for _ in 0..<500 {
      let priorities = (0..<Int.random(in: 2...4, using: &random)).map { _ in Int.random(in: 1...254, using: &random) }
      let weights = (0..<Int.random(in: 1...5, using: &random)).map { _ -> Int? in
        switch Int.random(in: 0..<10, using: &random) {
        case 0: 0
        case 1: nil
        default: Int.random(in: -90...60, using: &random)
        }
      }
      let policy = Bool.random(using: &random) ? "keep" : "release"
      let text = weighted(priorities, weights: weights).replacing(
        "track: [", with: "when_all_fail: \(policy), track: [")
      let cluster = try configuration(text)
      let router = cluster.virtualRouters[0]
      let cases = cluster.failoverCases(of: router)
      #expect(cases.count == priorities.count)
      for failover in cases {
        let names = router.trackers.map(\.tracker)
        func moves(_ failed: Set<TrackerName>) -> Bool {
          guard let next = failover.next else { return false }
          return router.effectivePriority(of: failover.holder.base, failed: failed).map { $0 < next.priority } ?? true
        }
        for name in names {
          #expect(failover.moves(failed: [name]) == moves([name]))
          let canMove = subsets(of: names.filter { $0 != name }).contains { !moves($0) && moves($0.union([name])) }
          #expect(failover.canMove(name) == canMove, "\(priorities) \(weights) \(name) \(router.releasesWhenUnhealthy)")
          tally[canMove, default: 0] += 1
        }
      }
    }
    #expect(tally[true, default: 0] > 200 && tally[false, default: 0] > 200, "both results must occur: \(tally)")
  }

  /// The best-known published configuration: no failure moves the address. The same was measured with keepalived.
  @Test("A published configuration whose checks cannot move the address gets weights that would work")
  func thePublishedConfiguration() throws {
    let outcome = try load(fixture: "published")
    let warning = try #require(outcome.diagnostics.first)
    #expect(outcome.diagnostics.count == 1)
    var shown = warning
    shown.file = "published.yaml"
    #expect(
      shown.rendered() == """
        published.yaml:22:5: warning: virtual router 'ingress': as written, no failure of a check can move the address
         22 |     track: [docker, traefik]
            |     ^
            = without failures, swarm1 has 230 and holds the address; swarm2 is next with 130
            = docker fails on swarm1: 230 → 210, swarm2 (130) does not take over
            = traefik fails on swarm1: 230 → 220, swarm2 (130) does not take over
            = both fail on swarm1: 230 → 200, and swarm2 (130) still does not take over
            = hint: weights that would work: docker -151, traefik -151; or leave 'priority' and 'weight' out, and vipd finds what works
        """)
    #expect(CheckReport(outcome).exitCode() == 0)
    #expect(CheckReport(outcome).exitCode(strict: true) == 1)
  }

  /// The suggested weights are tried out.
  @Test func suggestedWeightsWork() throws {
    var random = SplitMix64(seed: 3)
    var tried = 0
    for _ in 0..<300 {
      let priorities = (0..<3).map { _ in Int.random(in: 60...254, using: &random) }
      let weights = (0..<2).map { _ in Int.random(in: -30...30, using: &random) }
      let text = weighted(priorities, weights: weights)
      for diagnostic in ClusterFile.parse(text: text, fileName: "f").diagnostics {
        guard let hint = diagnostic.hint, let list = hint.split(separator: ";").first, list.contains("would work: ")
        else { continue }
        var changed = weights
        for pair in list.split(separator: ": ", maxSplits: 1)[1].split(separator: ", ") {
          let words = pair.split(separator: " ")
          let index = try #require(Int(words[0].dropFirst()))
          changed[index - 1] = try #require(Int(words[1]))
        }
        let cluster = try configuration(weighted(priorities, weights: changed))
        let router = cluster.virtualRouters[0]
        for failover in cluster.failoverCases(of: router) where failover.next != nil {
          for (index, tracker) in router.trackers.enumerated() where changed[index] != weights[index] {
            #expect(failover.moves(failed: [tracker.tracker]), "\(priorities) \(weights) \(hint)")
          }
        }
        tried += 1
      }
    }
    #expect(tried > 100)
  }

  @Test(
    "Weights and priorities that cannot work as intended get a warning",
    arguments: [
      Case(weighted([200, 150, 100], weights: [-120])),
      // One of the two weights is too small for any combination of failures.
      Case(
        weighted([200, 150], weights: [-60, -5]),
        "7:28: warning: virtual router 'web': the weight of 't2' is too small to ever move the address"),
      // Two failures together move the address.
      Case(weighted([200, 150], weights: [-30, -30])),
      // A failure moves the address from the first node to the second, but not from the second to the third.
      Case(
        weighted([200, 150, 50], weights: [-60]),
        "7:28: warning: virtual router 'web': a failure of 't1' on n2 cannot move the address"),
      Case(weighted([200, 150], weights: [0])),
      // keepalived's positive weights: a healthy node gets a bonus.
      Case(weighted([101, 100], weights: [2])),
      Case(
        weighted([250, 240], weights: [100]),
        "3:45: warning: virtual router 'web': without failures, n2 and n1 both have 254, although their priorities differ"
      ),
      Case(weighted([100, 100], weights: [-1])),
    ])
  func warnings(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  /// 1 is the lowest priority, so no weight can rank another node below it.
  @Test func prioritiesThatNoWeightCanMendAreToBeChanged() {
    let found = ClusterFile.parse(text: weighted([200, 1], weights: [-253]), fileName: "f").diagnostics
    #expect(found.map(\.message) == ["virtual router 'web': as written, no failure of a check can move the address"])
    #expect(
      found.compactMap(\.hint) == [
        "leave 'priority' and 'weight' out everywhere: vipd then finds priorities and weights that work"
      ])
  }
}

private func subsets(of names: [TrackerName]) -> [Set<TrackerName>] {
  (0..<(1 << names.count)).map { bits in
    Set(names.indices.filter { bits >> $0 & 1 == 1 }.map { names[$0] })
  }
}
