import NetworkTypes
import RouterTypes
import Testing

@testable import SimulatedScenarios
@testable import Simulator
@testable import VRRP

/// Two nodes, with priorities a:200 and b:100. Tests write the trace events.
struct CheckerHarness {
  var model: ClusterModel
  let vrid = given(VRID(rawValue: 1))
  let addresses: [VirtualAddress]
  let blueprint: Blueprint

  /// - Parameters:
  ///   - thirdPriority: adds the node c.
  ///   - hasTwoNetworks: puts the address on a second network of all nodes.
  init(preempt: String = "true", more: String = "", thirdPriority: Int? = nil, hasTwoNetworks: Bool = false) throws {
    let address = hasTwoNetworks ? "10.0.1.9/24" : "10.0.0.9/24"
    let more = hasTwoNetworks ? "address-interface eth1 \(more)" : more
    let members = "a:200,b:100" + (thirdPriority.map { ",c:\($0)" } ?? "")
    let scenario = try Scenario(
      text: """
        node a 10.0.0.1 \(hasTwoNetworks ? "eth1 10.0.1.1" : "")
        node b 10.0.0.2 \(hasTwoNetworks ? "eth1 10.0.1.2" : "")
        \(thirdPriority == nil ? "" : "node c 10.0.0.3 \(hasTwoNetworks ? "eth1 10.0.1.3" : "")")
        router r vrid 1 addresses \(address) members \(members) preempt \(preempt) track t:-150 \(more)
        client laptop
        """)
    blueprint = scenario.blueprint
    model = ClusterModel(scenario.blueprint.cluster)
    addresses = scenario.blueprint.configurations(for: "a")[0].addresses
  }

  func starts(_ node: String) -> [TraceEvent] {
    [
      .incident(.start(node)), .noticed(node, .started(blueprint.configurations(for: node))),
      .noticed(node, .tracker("t", isUp: true)),
    ]
  }

  func rises(_ node: String) -> [TraceEvent] {
    [
      .installed(node, vrid, addresses), announces(node, .arrives),
      .transition(node, vrid, Transition(from: .backup, to: .active, reason: .noAdvertisement)),
      .followed(node, vrid, .active),
    ]
  }

  func yields(_ node: String, to winner: String) -> [TraceEvent] {
    let address = given(blueprint.nodes.first { $0.name == winner }).addresses[0]
    let successor = ActiveRouter(
      address: address, priority: .contending(.standard), lastHeardAt: Instant(sinceBoot: .zero))
    return [
      .removed(node, vrid, addresses),
      .transition(node, vrid, Transition(from: .active, to: .backup, reason: .superseded(successor))),
    ]
  }

  func announces(_ node: String, _ passage: Passage) -> TraceEvent {
    .announced(
      Announcement(node: node, holder: node, vrid: vrid, address: addresses[0].address.ip, passages: [passage]))
  }

  func sends(_ node: String, priority: Int, to other: String) -> TraceEvent {
    .sent(
      Sending(
        sender: node, receiver: other,
        advertisement: Advertisement(
          vrid: vrid, priority: AdvertisedPriority(fieldValue: UInt8(priority)), interval: .oneSecond,
          addresses: addresses.map(\.address.ip)),
        family: .ipv4, passage: .arrives, isRoutine: false))
  }

  /// What a checker reports for these steps. Each step has its time as a multiple of `unit`.
  mutating func violations(of checker: some Checker, _ steps: [(Int, [TraceEvent])], unit: Duration = .seconds(1))
    -> [String]
  {
    var checker = checker
    return steps.flatMap { time, trace in
      let step = Step(time: Instant(sinceBoot: unit * time), trace: trace)
      model.take(step)
      return checker.observe(step, model)
    }
  }
}

/// Tests the checkers: each gets an artificial run that violates its invariant, and must report it. Otherwise a checker
/// that never reports anything would pass every test.
struct CheckerTests {
  @Test("The best node as the only holder is accepted")
  func agreementHolds() throws {
    var harness = try CheckerHarness()
    let steps = [(0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (60, [])]
    #expect(harness.violations(of: AgreementChecker(), steps) == [])
  }

  @Test(
    "An advertisement may be late only after a priority 0, and only within the rate limit of replies",
    arguments: [(5, 5, true), (5, 6, false), (50, 11, false), (nil, 1, false)] as [(Int?, Int, Bool)])
  func lateAdvertisement(releaseMilliseconds: Int?, delay: Int, isAllowed: Bool) throws {
    var harness = try CheckerHarness()
    let advertisement = [harness.sends("a", priority: 200, to: "b")]
    var steps = [(0, harness.starts("a") + harness.starts("b")), (3000, harness.rises("a")), (4000, advertisement)]
    if let releaseMilliseconds {
      steps.append((4000 + releaseMilliseconds, [harness.sends("b", priority: 0, to: "a")]))
    }
    steps.append((5000 + delay, advertisement))
    #expect(harness.violations(of: AdvertisementChecker(), steps, unit: .milliseconds(1)).isEmpty == isAllowed)
  }

  @Test(
    "A recovered holder may keep its lower priority only during a handover",
    arguments: [(true, 50, true), (true, 49, false), (false, 50, false)])
  func priorityDuringHandover(isTransferring: Bool, priority: Int, isAllowed: Bool) throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")),
      (4, [.noticed("a", .tracker("t", isUp: false)), harness.sends("a", priority: 50, to: "b")]),
      (4, [.handover("a", harness.vrid, isPreparing: false, isTransferring: true)]),
      (4, [.noticed("a", .tracker("t", isUp: true))]),
      (4, [.handover("a", harness.vrid, isPreparing: false, isTransferring: isTransferring)]),
      (5, [harness.sends("a", priority: priority, to: "b")]),
    ]
    #expect(harness.violations(of: AdvertisementChecker(), steps).isEmpty == isAllowed)
  }

  @Test("A lasting demotion is reported, unless the port is still closed", arguments: [true, false])
  func lastingDemotion(isOpen: Bool) throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (5, [.incident(.port("a", isOpen: false))]),
      (10, [.noticed("a", .demoted(harness.vrid, true))]), (20, [.incident(.port("a", isOpen: isOpen))]), (700, []),
    ]
    #expect(harness.violations(of: DemotionChecker(), steps).count == (isOpen ? 1 : 0))
  }

  @Test("A demotion for another node's fault is reported", arguments: ["a", "b"])
  func unjustDemotion(faulty: String) throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (5, [.incident(.linkDown(faulty))]),
      (10, [.noticed("a", .demoted(harness.vrid, true))]),
    ]
    #expect(harness.violations(of: DemotionChecker(), steps).count == (faulty == "a" ? 0 : 1))
  }

  @Test("Two holders are reported")
  func agreementBroken() throws {
    var both = try CheckerHarness()
    #expect(
      both.violations(
        of: AgreementChecker(),
        [(0, both.starts("a") + both.starts("b")), (3, both.rises("a") + both.rises("b")), (60, [])]
      ).count == 1)
  }

  @Test("A cluster without a holder is reported")
  func noHolder() throws {
    var neither = try CheckerHarness()
    #expect(
      neither.violations(of: AgreementChecker(), [(0, neither.starts("a") + neither.starts("b")), (60, [])]).count == 1)
  }

  @Test("A holder that is not the best node is reported")
  func wrongHolder() throws {
    var wrong = try CheckerHarness()
    #expect(
      wrong.violations(
        of: AgreementChecker(), [(0, wrong.starts("a") + wrong.starts("b")), (3, wrong.rises("b")), (60, [])]
      ).count == 1)
  }

  /// With Preempt_Mode false, the node with the lower priority may stay Active unless it is unhealthy.
  @Test("Without preemption, a worse holder is accepted only while it is healthy")
  func agreementWithoutPreemption() throws {
    var harness = try CheckerHarness(preempt: "false")
    let start = [(0, harness.starts("a") + harness.starts("b")), (3, harness.rises("b")), (60, [])]
    #expect(harness.violations(of: AgreementChecker(), start) == [])
    let failure = [(61, [TraceEvent.noticed("b", .tracker("t", isUp: false))]), (120, [])]
    #expect(harness.violations(of: AgreementChecker(), failure).count == 1)
  }

  @Test func noAgreementIsDueWhileTheNetworkIsNotWhole() throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b") + [.incident(.partition([["a"], ["b"]]))]),
      (3, harness.rises("a") + harness.rises("b")), (60, []),
    ]
    #expect(harness.violations(of: AgreementChecker(), steps) == [])
  }

  @Test("While VRRP is blocked, anything but one healthy holder is reported")
  func blockedVRRP() throws {
    let block = [TraceEvent.incident(.block(from: "a", to: "b"))]
    let failure = [TraceEvent.noticed("a", .tracker("t", isUp: false))]
    var good = try CheckerHarness()
    let start = (0, good.starts("a") + good.starts("b"))
    #expect(good.violations(of: BlockedVRRPChecker(), [start, (3, good.rises("a")), (60, block), (120, [])]) == [])
    var both = try CheckerHarness()
    let rises = both.rises("a") + both.rises("b")
    #expect(both.violations(of: BlockedVRRPChecker(), [start, (3, rises), (60, block), (120, [])]).count == 1)
    // The unhealthy holder must hand over, although b does not receive its advertisements.
    var unhealthy = try CheckerHarness()
    let steps = [start, (3, unhealthy.rises("a")), (60, block), (120, failure), (180, [])]
    #expect(unhealthy.violations(of: BlockedVRRPChecker(), steps).count == 1)
  }

  @Test(
    "A split brain is reported while hellos pass, but not during a partition",
    arguments: [(ExternalEvent.block(from: "a", to: "b"), 1), (.partition([["a"], ["b"]]), 0)])
  func splitBrain(_ fault: ExternalEvent, _ violations: Int) throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (60, [.incident(fault)]),
      (64, harness.rises("b")), (65, []),
    ]
    #expect(harness.violations(of: OneHolderChecker(), steps).count == violations)
  }

  @Test("After the holder has lost the clients' network, a late takeover is reported", arguments: [(64, 0), (71, 1)])
  func unreachableHolder(_ takeover: Int, _ violations: Int) throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (59, []),
      (60, [.incident(.on(network: "eth0", .linkDown("a")))]), (takeover, harness.rises("b")), (120, []),
    ]
    #expect(harness.violations(of: NetworkChecker(), steps).count == violations)
  }

  /// What a checker reports if b dies at 60 s, and a then leaves with its private link.
  ///
  /// - Parameter successors: the nodes that become Active at that moment, in a cluster that also has c.
  private func violations(of checker: any Checker, attack: Int, successors: [String]? = nil) throws -> [String] {
    var harness = try CheckerHarness(thirdPriority: successors == nil ? nil : 50, hasTwoNetworks: true)
    let linkLoss: [TraceEvent] = [.incident(.on(network: "eth0", .linkDown("a"))), .noticed("a", .link(isUp: false))]
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.blueprint.nodes.map(\.name).flatMap(harness.starts)), (3, harness.rises("a")), (59, []),
      (60, [.incident(.crash("b"))]), (attack, [.incident(.attack(packets: 1, within: .seconds(1)))]),
      (70, linkLoss + harness.yields("a", to: "b") + (successors ?? []).flatMap(harness.rises)), (120, []),
    ]
    return harness.violations(of: checker, steps.sorted { $0.0 < $1.0 })
  }

  @Test(
    "A holder may leave with its private link only if an attacker has advertised for its dead peer",
    arguments: [(10, 1), (65, 0)])
  func forgedPeer(_ attack: Int, _ count: Int) throws {
    for checker in [NetworkChecker(), AgreementChecker(), BlockedVRRPChecker()] as [any Checker] {
      #expect(try violations(of: checker, attack: attack).count == count, "\(checker.name)")
    }
  }

  @Test(
    "A forged peer excuses neither a third node that stays out, nor a split brain",
    arguments: [(["c"], 0), ([], 1), (["a", "c"], 1)])
  func forgedPeerBesideThirdNode(_ successors: [String], _ count: Int) throws {
    for checker in [AgreementChecker(), BlockedVRRPChecker()] as [any Checker] {
      #expect(try violations(of: checker, attack: 65, successors: successors).count == count, "\(checker.name)")
    }
  }

  @Test("A split brain that outlasts the repair of a network is reported", arguments: [(71, 0), (72, 1)])
  func splitBrainAfterRepair(_ end: Int, _ violations: Int) throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (59, []),
      (60, [.incident(.on(network: "eth0", .partition([["a"], ["b"]])))]), (64, harness.rises("b")),
      (70, [.incident(.heal)]), (end, harness.yields("b", to: "a")), (120, []),
    ]
    #expect(harness.violations(of: NetworkChecker(), steps).count == violations)
  }

  @Test("An Active node without its addresses is reported")
  func addresses() throws {
    var harness = try CheckerHarness()
    let active = Transition(from: .backup, to: .active, reason: .noAdvertisement)
    #expect(
      harness.violations(
        of: AddressChecker(),
        [(0, harness.starts("a")), (3, [.transition("a", harness.vrid, active)])]
      ).count == 1)
  }

  @Test("Addresses on a node that is not Active are reported")
  func addressesOnBackup() throws {
    var other = try CheckerHarness()
    #expect(
      other.violations(
        of: AddressChecker(), [(0, other.starts("a")), (3, [.installed("a", other.vrid, other.addresses)])]
      ).count == 1)
  }

  @Test("An announcement before the installation is reported")
  func earlyAnnouncement() throws {
    var early = try CheckerHarness()
    let announces = early.announces("a", .arrives)
    #expect(
      early.violations(of: AddressChecker(), [(0, early.starts("a")), (3, [announces] + early.rises("a"))]).count == 1)
  }

  @Test("Addresses that follow the role are accepted")
  func addressesFollowTheRole() throws {
    var good = try CheckerHarness()
    #expect(
      good.violations(
        of: AddressChecker(),
        [(0, good.starts("a")), (3, good.rises("a")), (4, good.yields("a", to: "b")), (5, [.incident(.crash("a"))])]
      ) == [])
  }

  @Test("Repeated takeovers without a cause are reported")
  func flapping() throws {
    var harness = try CheckerHarness()
    let steps = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("b")), (4, harness.yields("b", to: "a")),
      (5, harness.rises("b")),
    ]
    #expect(harness.violations(of: StabilityChecker(), steps).count == 1)
  }

  @Test("A move is accepted after a disturbance, but not in a settled cluster")
  func explainedMove() throws {
    // Another disturbance explains another move. A settled cluster must not move.
    var explained = try CheckerHarness()
    let start = [
      (0, explained.starts("b")), (3, explained.rises("b")), (4, [.incident(.freeze("b"))]),
      (20, [.incident(.thaw("b"))] + explained.yields("b", to: "a")), (21, explained.rises("b")),
    ]
    #expect(explained.violations(of: StabilityChecker(), start) == [])
    #expect(explained.violations(of: StabilityChecker(), [(60, explained.yields("b", to: "a"))]).count == 1)
  }

  @Test("A takeover from a better, healthy holder is reported")
  func usurpation() throws {
    var harness = try CheckerHarness()
    let steps = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (6, harness.rises("b")),
    ]
    #expect(harness.violations(of: StabilityChecker(), steps).count == 1)
  }

  @Test("A node that asks for a deadline in the past is reported")
  func spinning() throws {
    var harness = try CheckerHarness()
    #expect(harness.violations(of: StabilityChecker(), [(1, [.spinning("a")])]).count == 1)
  }

  @Test("An advertisement that has a wrong priority or is discarded is reported")
  func advertisements() throws {
    var harness = try CheckerHarness()
    let start = (0, harness.starts("a") + harness.starts("b"))
    #expect(
      harness.violations(of: AdvertisementChecker(), [start, (3, [harness.sends("a", priority: 200, to: "b")])]) == [])
    #expect(harness.violations(of: AdvertisementChecker(), [(4, [harness.sends("a", priority: 0, to: "b")])]) == [])
    #expect(
      harness.violations(of: AdvertisementChecker(), [(5, [harness.sends("a", priority: 199, to: "b")])]).count == 1)
    #expect(
      harness.violations(of: AdvertisementChecker(), [(6, [harness.sends("a", priority: 255, to: "b")])]).count == 1)
    let failure = [(7, [.noticed("a", .tracker("t", isUp: false)), harness.sends("a", priority: 50, to: "b")])]
    #expect(harness.violations(of: AdvertisementChecker(), failure) == [])
    #expect(
      harness.violations(of: AdvertisementChecker(), [(8, [.discarded("b", .ttl, harness.vrid)])]).count == 1)
  }

  @Test("After a crash, a takeover later than Active_Down_Interval is reported")
  func slowHandOver() throws {
    // b takes over within its Active_Down_Interval of 3.61 s plus the latency, and later than that.
    for (time, violations) in [(63, 0), (64, 1)] {
      var harness = try CheckerHarness()
      let steps = [
        (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (59, []),
        (60, [.incident(.crash("a"))]),
        (time, harness.rises("b")),
      ]
      #expect(harness.violations(of: HandOverChecker(), steps).count == violations)
    }
  }

  @Test("After a failed check or a stop, a takeover later than Skew_Time is reported")
  func slowHandOverOnWord() throws {
    // A failed tracker and a planned stop: b's Skew_Time is 0.61 s, so 1 s is too late.
    for loss in [TraceEvent.noticed("a", .tracker("t", isUp: false)), .noticed("a", .stopped)] {
      var harness = try CheckerHarness()
      let steps = [
        (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (59, []), (60, [loss]),
        (61, harness.rises("b")),
      ]
      #expect(harness.violations(of: HandOverChecker(), steps).count == 1)
    }
  }

  /// What has happened to the third node, c.
  enum ThirdNode { case neverHeard, heardAndKilled, neverBooted }

  @Test(
    "A handover may take four intervals only if a better peer's host is up, and its vipd was never heard",
    arguments: [
      (ThirdNode.neverHeard, 150, 4170, true), (.neverHeard, 150, 4200, false), (.neverHeard, 90, 4170, false),
      (.heardAndKilled, 150, 4170, false), (.neverBooted, 150, 4170, false),
    ])
  func plainVRRPFirst(third: ThirdNode, priority: Int, milliseconds: Int, isAllowed: Bool) throws {
    var harness = try CheckerHarness(thirdPriority: priority)
    var steps = [(0, harness.starts("a") + harness.starts("b"))]
    if third != .neverBooted {
      steps += [(0, harness.starts("c")), (third == .neverHeard ? 0 : 2500, [.incident(.kill("c"))])]
    }
    steps += [
      (3000, harness.rises("a")), (59_000, []), (60_000, [.noticed("a", .tracker("t", isUp: false))]),
      (60_000 + milliseconds, harness.rises("b")),
    ]
    #expect(harness.violations(of: HandOverChecker(), steps, unit: .milliseconds(1)).isEmpty == isAllowed)
  }

  @Test("A holder that stops gets no four intervals for an unheard peer")
  func stopBesideUnheardPeer() throws {
    var harness = try CheckerHarness(thirdPriority: 150)
    let steps: [(Int, [TraceEvent])] = [
      (0, ["a", "b", "c"].flatMap(harness.starts)), (0, [.incident(.kill("c"))]),
      (3, harness.rises("a")), (59, []), (60, [.noticed("a", .stopped)]), (64, harness.rises("b")),
    ]
    #expect(harness.violations(of: HandOverChecker(), steps).count == 1)
  }

  /// What a checker reports if b takes over this long after the death of a's host.
  private func violations(of checker: some Checker, hasUnknownHost: Bool, isIsolated: Bool, milliseconds: Int) throws
    -> [String]
  {
    var harness = try CheckerHarness(more: "address-interface eth1")
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (3000, harness.rises("a")),
      (4000, [.incident(.on(network: "eth1", .unknownHost(isThere: true)))]),
      (5000, [.incident(.on(network: "eth1", .unknownHost(isThere: hasUnknownHost)))]),
      (6000, [.noticed("b", .link(isUp: !isIsolated))]), (199_000, []), (200_000, [.incident(.crash("a"))]),
      (200_000 + milliseconds, harness.rises("b")),
    ]
    return harness.violations(of: checker, steps, unit: .milliseconds(1))
  }

  @Test(
    "A standby may wait for a dead host's lease only if an unknown host replies, and VRRP's network is down",
    arguments: [true, false], [true, false])
  func leaseOfDeadHost(hasUnknownHost: Bool, isIsolated: Bool) throws {
    func accepts(_ checker: some Checker, after time: Int) throws -> Bool {
      try violations(of: checker, hasUnknownHost: hasUnknownHost, isIsolated: isIsolated, milliseconds: time).isEmpty
    }
    let mayWait = hasUnknownHost && isIsolated
    #expect(try accepts(HandOverChecker(), after: 6350) == mayWait)
    #expect(try !accepts(HandOverChecker(), after: 6400))
    // The settling time is 12 s, and begins after the lease of 5 s.
    #expect(try accepts(StabilityChecker(), after: 17_000) == mayWait)
    #expect(try !accepts(StabilityChecker(), after: 17_100))
  }

  /// The loser announced the address last, and the winner does not correct it.
  @Test("A client that is not led to the holder is reported")
  func misledClient() throws {
    var harness = try CheckerHarness()
    let steps = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a")), (4, harness.rises("b")),
      (5, harness.yields("b", to: "a")), (60, []),
    ]
    #expect(harness.violations(of: NeighborChecker(), steps).count == 1)
  }

  @Test("A client that an announcement has corrected is accepted")
  func correctedClient() throws {
    var corrected = try CheckerHarness()
    let learned = TraceEvent.learned(client: "laptop", corrected.addresses[0].address.ip, at: "a")
    let good = [
      (0, corrected.starts("a") + corrected.starts("b")), (3, corrected.rises("a")), (4, corrected.rises("b")),
      (5, corrected.yields("b", to: "a") + [corrected.announces("a", .arrives), learned]), (60, []),
    ]
    #expect(corrected.violations(of: NeighborChecker(), good) == [])
  }

  /// No violation: the network was cut between the client and the holder when the holder announced the address.
  @Test("A client that the announcement could not reach is not reported")
  func excusedClient() throws {
    var harness = try CheckerHarness()
    let steps = [
      (0, harness.starts("a")),
      (3, harness.rises("a") + [.learned(client: "laptop", harness.addresses[0].address.ip, at: "a")]),
      (4, [.incident(.crash("a"))] + harness.starts("b")),
      (
        8,
        [.installed("b", harness.vrid, harness.addresses), harness.announces("b", .cut)]
          + [.transition("b", harness.vrid, Transition(from: .backup, to: .active, reason: .noAdvertisement))]
      ),
      (60, []),
    ]
    #expect(harness.violations(of: NeighborChecker(), steps) == [])
  }

  @Test("Only the healthiest of the participating nodes are valid holders")
  func validHolders() throws {
    var harness = try CheckerHarness(preempt: "false")
    _ = harness.violations(of: AddressChecker(), [(0, harness.starts("a") + harness.starts("b"))])
    #expect(harness.model.validHolders(harness.vrid) == ["a", "b"])
    _ = harness.violations(of: AddressChecker(), [(1, [.noticed("b", .tracker("t", isUp: false))])])
    #expect(harness.model.validHolders(harness.vrid) == ["a"])
    _ = harness.violations(of: AddressChecker(), [(2, [.noticed("a", .stopped)])])
    #expect(harness.model.validHolders(harness.vrid) == ["b"])
    _ = harness.violations(of: AddressChecker(), [(3, [.noticed("b", .link(isUp: false))])])
    #expect(harness.model.validHolders(harness.vrid) == [])
  }
}
