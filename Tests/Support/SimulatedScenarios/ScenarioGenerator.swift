// Random scenarios: a small cluster and a few random events. At the end, all faults are removed.

import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Generates scenarios. The same seed gives the same scenario.
public struct ScenarioGenerator {
  enum FileKind {
    /// No key is set, and no reload changes that. Most users have this.
    case defaults
    /// Timers, priorities, weights, and other keys are drawn too.
    case tuned
  }

  private let fileKind: FileKind
  private var random: SplitMix64
  private var scenario: Scenario
  private var now: Duration = .zero
  private var interval: AdvertisementInterval
  /// The longest interval in any file so far.
  private var longest: AdvertisementInterval
  private var frozen: Set<String> = []
  /// Nodes on which an admin has added the addresses by hand.
  private var manual: Set<String> = []
  /// Reloads of a changed file that the remaining nodes have not done yet.
  private var rollout: [Scenario.Happening] = []

  /// Even seeds have a default file. A third of all scenarios have notify scripts, and about a sixth have
  /// `failover: true` and closed ports. Every sixteenth seed has those at a web proxy's 300 ms. Every third seed has two
  /// polled checks with `rise` and `fall`. Two seeds in seven have default routes that get lost.
  /// Every 30th seed has more than 16 virtual routers instead.
  ///
  /// - Parameter seed: for generating the scenario, and for running it.
  public static func scenario(seed: UInt64) -> Scenario {
    if seed % 30 == 29 { return .withManyRouters(seed: seed) }
    let fileKind: FileKind = seed.isMultiple(of: 2) ? .defaults : .tuned
    let isLikeWebProxy = seed % 16 == 15
    var scenario = baseScenario(seed: seed, fileKind, centiseconds: isLikeWebProxy ? 30 : nil)
    if seed.isMultiple(of: 3) { scenario.addPolledChecks(to: fileKind) }
    var random = SplitMix64(seed: seed.byteSwapped)
    for index in scenario.blueprint.routers.indices where fileKind == .tuned {
      scenario.blueprint.routers[index].keepsConnections = random.happens(perMille: 500)
    }
    if random.happens(perMille: 333) { scenario.addScripts(using: &random) }
    if fileKind == .tuned, isLikeWebProxy || scenario.canAffordDemotions {
      var random = SplitMix64(seed: ~seed.byteSwapped)
      if isLikeWebProxy || random.one(of: [false, true]) { scenario.addDemotions(using: &random) }
    }
    if seed % 7 < 2 { scenario.addLostRoutes() }
    return scenario
  }

  /// A scenario without scripts.
  ///
  /// - Parameter centiseconds: the advertisement interval of a tuned file. Default: a random one.
  private static func baseScenario(seed: UInt64, _ fileKind: FileKind, centiseconds: Int?) -> Scenario {
    var generator = ScenarioGenerator(seed: seed, fileKind, centiseconds: centiseconds)
    generator.drawSchedule()
    return NetworkFaults.add(to: generator.scenario, calm: generator.settling + generator.backoff)
  }

  private init(seed: UInt64, _ fileKind: FileKind, centiseconds: Int?) {
    self.fileKind = fileKind
    random = SplitMix64(seed: seed)
    // A run lasts a number of intervals, and costs a hello for each second. Scenario files have the longest intervals.
    let choices = [100, 100, 10, 10, 1, 3, 300, 600, 1 + random.below(400)]
    let drawn = choices[random.below(choices.count)]
    interval = given(AdvertisementInterval(centiseconds: centiseconds ?? drawn))
    longest = interval
    scenario = Scenario(seed: seed)
    drawCluster()
    if fileKind == .defaults {
      scenario.blueprint = scenario.blueprint.withDefaults
      interval = scenario.blueprint.routers[0].interval
      longest = interval
    }
  }

  private mutating func chance(_ perMille: Int) -> Bool { random.happens(perMille: perMille) }
  private mutating func one<Element>(of elements: [Element]) -> Element { random.one(of: elements) }
}

// MARK: - The cluster

extension ScenarioGenerator {
  private mutating func drawCluster() {
    let families: [IPFamily] = one(of: [[.ipv4], [.ipv4], [.ipv6], [.ipv4, .ipv6]])
    // The nodes have a different order in each family, so that code which compares the wrong family decides a tie
    // differently.
    let count = 2 + random.below(4)
    let shift = random.below(count)
    scenario.blueprint.nodes = (0..<count).map { index in
      let addresses = families.map { family in
        let number = 31 + (family == .ipv4 ? index : (count - index + shift) % count)
        return given(IPAddress(family == .ipv4 ? "10.0.10.\(number)" : "fd10::\(number)"))
      }
      return Blueprint.NodePlan(name: "n\(index + 1)", addresses: addresses)
    }
    scenario.blueprint.clients = ["laptop"]
    let trackers = ["docker", "backend", "quorum"].prefix(random.below(4))
    for index in 0..<(1 + random.below(2)) {
      scenario.blueprint.routers.append(drawRouter(index, families, Array(trackers)))
    }
  }

  private mutating func drawRouter(_ index: Int, _ families: [IPFamily], _ trackers: [String]) -> Blueprint.RouterPlan {
    let isElsewhere = chance(200)
    let addresses = families.flatMap { family in
      let network = isElsewhere ? 20 : 10
      return family == .ipv4
        ? ["10.0.\(network).\(39 + index)/24"] : ["fe80::\(12 + index)/64", "fd\(network)::\(39 + index)/64"]
    }
    let ties = chance(200)
    let nodes = scenario.blueprint.nodes.map(\.name)
    let candidates = nodes.map { node in
      let number = ties ? 100 : chance(30) ? 254 : 1 + random.below(254)
      return Blueprint.Candidate(node: node, priority: Priority(clamping: number))
    }
    var router = Blueprint.RouterPlan(
      name: "r\(index + 1)", vrid: given(VRID(rawValue: UInt8(12 + index))),
      addresses: addresses.map { given(InterfaceAddress($0)) }, candidates: candidates, interval: interval)
    router.preemption = drawPreemption()
    if chance(350) { router.transport = .multicast }
    if isElsewhere { router.addressInterface = "eth1" }
    if families == [.ipv4], interval.centiseconds.isMultiple(of: 100), chance(600) {
      router.version = .v2
      if chance(500) { router.password = given(SimplePassword("s3cret")) }
    }
    for tracker in trackers {
      let weight = chance(150) ? 0 : chance(300) ? 1 + random.below(120) : -1 - random.below(253)
      router.trackers.append(TrackerWeight(tracker: tracker, weight: weight))
    }
    router.releasesWhenUnhealthy = chance(150)
    if chance(30) { router.candidates[random.below(nodes.count)].priority = .addressOwner }
    return router
  }

  private mutating func drawPreemption() -> Preemption {
    switch random.below(8) {
    case 0...4: .immediate
    case 5, 6: .never
    default: .after(interval.duration * random.below(5))
    }
  }
}

// MARK: - The schedule

extension ScenarioGenerator {
  private mutating func drawSchedule() {
    if chance(500) { happen(.quality(drawQuality(isClean: true))) }
    if fileKind == .defaults, chance(700) { drawCommonStart() } else { drawStartsInOrder() }
    for _ in 0..<(2 + random.below(6)) {
      drawPause()
      if !rollout.isEmpty, chance(600) { rollOut() } else { drawIncident() }
    }
    drawPause()
    while !rollout.isEmpty {
      rollOut()
      drawPause()
    }
    // Removes all faults, and gives the cluster time to settle.
    happen(.heal)
    happen(.quality(drawQuality(isClean: true)))
    for node in frozen.sorted() { happen(.thaw(node)) }
    for node in manual.sorted() { happen(.manual(node, isThere: false)) }
    for node in scenario.blueprint.nodes.map(\.name) where chance(300) {
      happen(.linkUp(node))
      happen(.start(node))
    }
    scenario.end = now + settling + backoff
  }

  private mutating func drawStartsInOrder() {
    for node in scenario.blueprint.nodes.map(\.name) {
      happen(.start(node))
      if chance(300) { now += random.duration(upTo: timeScale * 4) }
    }
  }

  /// All nodes start in any order: at the same instant, or up to 0.1 s after each other.
  private mutating func drawCommonStart() {
    let maxDistance = one(of: [Duration.zero, .milliseconds(100)])
    for node in shuffled(scenario.blueprint.nodes.map(\.name)) {
      happen(.start(node))
      now += random.duration(upTo: maxDistance)
    }
  }

  private mutating func drawPowerFailure() {
    for node in scenario.blueprint.nodes.map(\.name) { happen(.crash(node)) }
    now += random.duration(upTo: timeScale * 4)
    drawCommonStart()
  }

  private mutating func happen(_ incident: ExternalEvent) { happen(.incident(incident)) }

  private mutating func happen(_ happening: Scenario.Happening) {
    scenario.script.append(Scenario.Entry(time: now, happening: happening))
  }

  /// The next node reads the new file.
  private mutating func rollOut() { happen(rollout.removeFirst()) }

  /// Faults last for a few of these. A default file must meet faults of seconds, however short its interval is.
  private var timeScale: Duration { fileKind == .defaults ? .seconds(1) : interval.duration }

  /// The settling time of the checkers, with the longest delay of `preempt`, plus the time for announcements.
  private var settling: Duration {
    let delay = fileKind == .defaults ? Preemption.standard.delay : interval.duration * 4
    return longest.duration * 9 + delay + .milliseconds(1600)
  }

  /// How long a node first waits before it takes over again after a one-way link.
  private var backoff: Duration {
    max(.seconds(10), longest.duration * 10)
  }

  /// A pause from zero to long enough for the cluster to settle.
  private mutating func drawPause() {
    switch random.below(6) {
    case 0: break
    case 1: now += random.duration(upTo: .milliseconds(1))
    case 2, 3: now += random.duration(upTo: timeScale * 4)
    default: now += settling + random.duration(upTo: timeScale * 2)
    }
  }

  private mutating func drawQuality(isClean: Bool) -> LinkQuality {
    var quality = LinkQuality()
    quality.latency = .microseconds(50 + random.below(400))
    quality.jitter = .microseconds(random.below(300))
    guard !isClean else { return quality }
    if chance(700) { quality.lossPerMille = random.below(400) }
    if chance(300) { quality.duplicationPerMille = random.below(300) }
    if chance(300) {
      quality.reorderingPerMille = random.below(300)
      quality.reorderingDelay = .microseconds(1 + random.below(20_000))
    }
    return quality
  }

  private mutating func drawIncident() {
    let nodes = scenario.blueprint.nodes.map(\.name)
    let node = one(of: nodes)
    let trackers = scenario.blueprint.routers.flatMap(\.trackers).map(\.tracker)
    switch random.below(35) {
    case 0: happen(.crash(node))
    case 22: happen(.kill(node))
    case 24: happen(.drain(node, isForced: chance(300)))
    case 25: happen(.resume(node))
    case 26: happen(.overrule(node))
    case 34: happen(.move(node, to: one(of: nodes)))
    case 27:
      happen(.kill(node))
      happen(.start(node))
    case 28: happen(.flush(node))
    case 29, 30:
      let isThere = !manual.contains(node)
      happen(.manual(node, isThere: isThere))
      if isThere { manual.insert(node) } else { manual.remove(node) }
    case 23:
      happen(.kill(node))
      now += random.duration(upTo: timeScale * 2)
      happen(.start(node))
    case 1: happen(.stop(node))
    case 2, 3: happen(.start(node))
    case 4:
      happen(.freeze(node)); frozen.insert(node)
      // Its kernel keeps the addresses. Do the others notice it, even if they do not run all the time?
      now += random.duration(upTo: timeScale * 4)
      if chance(300) { happen(.stall(one(of: nodes), random.duration(upTo: timeScale * 5))) }
    case 5:
      for node in frozen.sorted() { happen(.thaw(node)) }
      frozen = []
    case 6: happen(.stall(node, random.duration(upTo: timeScale * 5)))
    case 7: happen(.linkDown(node))
    case 8: for node in nodes { happen(.linkUp(node)) }
    case 9, 10, 11, 12:
      guard !trackers.isEmpty else { return }
      happen(.tracker(one(of: trackers), on: node, isUp: chance(400)))
    case 13:
      guard !trackers.isEmpty else { return }
      drawFlaps(of: one(of: trackers), on: node)
    case 14, 15: if fileKind == .tuned { drawReload(on: node) } else { drawPowerFailure() }
    case 16: happen(.cut(from: node, to: one(of: nodes + ["laptop"]), one(of: [nil, .ipv4, .ipv6])))
    case 17: drawOneWayPartition(of: node)
    case 31: happen(.block(from: node, to: one(of: nodes)))
    case 32, 33: drawFirewall(on: node)
    case 18: drawPartition()
    case 19: happen(.heal)
    case 20: happen(.linkQuality(drawQuality(isClean: false), from: node, to: one(of: nodes + ["laptop"])))
    default: happen(.quality(drawQuality(isClean: chance(300))))
    }
  }

  /// The tracker may end up in either state.
  private mutating func drawFlaps(of tracker: String, on node: String) {
    for flap in 0..<(2 + random.below(4)) {
      happen(.tracker(tracker, on: node, isUp: !flap.isMultiple(of: 2)))
      now += random.duration(upTo: timeScale)
    }
  }

  /// Cuts all packets from the node, or all packets to it.
  private mutating func drawOneWayPartition(of node: String) {
    let speaks = chance(500)
    for other in scenario.blueprint.nodes.map(\.name) where other != node {
      happen(.cut(from: speaks ? node : other, to: speaks ? other : node, nil))
    }
  }

  /// Blocks VRRP to the node, from it, or both.
  private mutating func drawFirewall(on node: String) {
    let directions = random.below(3)
    for other in scenario.blueprint.nodes.map(\.name) where other != node {
      if directions != 1 { happen(.block(from: other, to: node)) }
      if directions != 2 { happen(.block(from: node, to: other)) }
    }
  }

  private mutating func drawPartition() {
    var groups: [[String]] = [[], []]
    for name in scenario.blueprint.nodes.map(\.name) + ["laptop"] {
      // A host in neither group reaches both.
      if !chance(100) { groups[random.below(2)].append(name) }
    }
    happen(.partition(groups))
  }
}

// MARK: - Reloads

extension ScenarioGenerator {
  /// One node reads a changed file. Often the others do so later, one after another, with other events in between.
  private mutating func drawReload(on first: String) {
    guard rollout.isEmpty else { return rollOut() }
    let router = one(of: scenario.blueprint.routers)
    if router.candidates.count > 1, chance(150) { return drawLeave(of: router) }
    let change = drawChange(of: router)
    happen(.reload(first, router: router.name, change))
    if chance(200) {
      // The other nodes must notice that this one leaves, although their files still have the old values.
      now += settling
      happen(one(of: [.stop(first), .crash(first)]))
    }
    guard chance(600) else { return }
    for node in shuffled(scenario.blueprint.nodes.map(\.name)) where node != first {
      rollout.append(.reload(node, router: router.name, change))
    }
  }

  /// Removes one node from the file. All nodes read the new file one after another, in any order and with any pauses.
  private mutating func drawLeave(of router: Blueprint.RouterPlan) {
    let node = one(of: router.candidates.map(\.node))
    for reader in shuffled(scenario.blueprint.nodes.map(\.name)) {
      happen(.reload(reader, router: router.name, .without(node)))
      drawPause()
    }
  }

  private mutating func drawChange(of router: Blueprint.RouterPlan) -> Scenario.Change {
    switch random.below(12) {
    case 0, 1: .interval(drawInterval(of: router))
    case 2: .preemption(drawPreemption())
    case 3: .addresses(Array(router.addresses.dropLast(router.addresses.count { !$0.ip.isLinkLocal } > 1 ? 1 : 0)))
    case 4: .addresses(router.addresses + [anotherAddress(for: router)])
    case 5: .priority(drawPriority())
    case 6: .priorities(router.candidates.map { Blueprint.Candidate(node: $0.node, priority: drawPriority()) })
    case 7, 8: .weight(tracker: one(of: ["docker", "proxy"]), chance(200) ? 0 : random.below(400) - 254)
    case 9: .version(router.version == .v2 ? .v3 : versionTwo(for: router) ?? .v3)
    case 10: .transport(router.transport == .unicast ? .multicast : .unicast)
    default: .removal
    }
  }

  private mutating func drawPriority() -> Priority { Priority(clamping: 1 + random.below(254)) }

  /// Version 2 only supports whole seconds, and its routers discard each other's advertisements until all have the new
  /// interval (RX-11).
  private mutating func drawInterval(of router: Blueprint.RouterPlan) -> AdvertisementInterval {
    let unit = interval.centiseconds.isMultiple(of: 100) ? 100 : 1
    let part = 1 + random.below(3)
    let centiseconds = chance(500) ? interval.centiseconds / part : interval.centiseconds * part
    let drawn = given(AdvertisementInterval(centiseconds: min(max(centiseconds / unit, 1) * unit, 4095 / unit * unit)))
    longest = max(longest, drawn)
    return drawn
  }

  /// Each virtual router has its own, because a file may not use the same address twice.
  private func anotherAddress(for router: Blueprint.RouterPlan) -> InterfaceAddress {
    let number = 60 + Int(router.vrid.rawValue)
    let network = router.addressInterface == nil ? 10 : 20
    return given(
      InterfaceAddress(
        router.addresses.last?.family == .ipv6 ? "fd\(network)::\(number)/64" : "10.0.\(network).\(number)/24"))
  }

  /// Version 2, if it is possible: it needs IPv4 only and whole seconds.
  private func versionTwo(for router: Blueprint.RouterPlan) -> VRRPVersion? {
    router.addresses.allSatisfy { $0.family == .ipv4 } && interval.centiseconds.isMultiple(of: 100) ? .v2 : nil
  }

  private mutating func shuffled<Element>(_ elements: [Element]) -> [Element] {
    var rest = elements
    return elements.map { _ in rest.remove(at: random.below(rest.count)) }
  }
}
