import NetworkTypes
import Simulator
import VRRP

/// Random faults of single networks, unknown hosts, and attackers, for some of the scenarios that ScenarioGenerator
/// draws.
struct NetworkFaults {
  private var random: SplitMix64
  private var scenario: Scenario
  private var now: Duration
  /// The interfaces of all networks.
  private var networks: [String]
  /// What ends the faults, in the order of the faults.
  private var repairs: [ExternalEvent] = []

  /// How long a node takes to find out that a network does not work, at short intervals.
  private static let reviewTime = Duration.seconds(6)

  /// - Parameter calm: the time in which the cluster settles.
  static func add(to scenario: Scenario, calm: Duration) -> Scenario {
    var random = SplitMix64(seed: ~scenario.seed)
    switch random.below(10) {
    case 0...5: return scenario
    case 6, 7:
      var faults = NetworkFaults(random: random, scenario: scenario, now: .zero)
      faults.addToSchedule(calm: calm)
      return faults.scenario
    default:
      var faults = NetworkFaults(random: random, scenario: scenario, now: calm)
      faults.replaceSchedule(calm: calm + reviewTime)
      return faults.scenario
    }
  }

  private init(random: SplitMix64, scenario: Scenario, now: Duration) {
    self.random = random
    self.scenario = scenario
    self.now = now
    networks = ["eth0"]
    spreadRouters()
  }

  private mutating func one<Element>(of elements: [Element]) -> Element { random.one(of: elements) }

  private var nodes: [String] { scenario.blueprint.nodes.map(\.name) }

  /// Gives some virtual routers another network, and the hosts their own addresses there.
  private mutating func spreadRouters() {
    for index in scenario.blueprint.routers.indices {
      let number = random.below(4)
      if scenario.blueprint.routers[index].addressInterface == nil, number < 2 { continue }
      let network = "eth\(max(number - 1, 1))"
      scenario.blueprint.routers[index].addressInterface = network
      if !networks.contains(network) { networks.append(network) }
    }
    guard random.happens(perMille: 500) else { return }
    for (number, network) in networks.enumerated().dropFirst() {
      for node in scenario.blueprint.nodes.indices where scenario.blueprint.nodes[node].address(.ipv4) != nil {
        let address = given(IPAddress("10.0.\(10 + number * 10).\(31 + node)"))
        scenario.blueprint.nodes[node].homes.append(SimulatedCluster.Home(network: network, address: address))
      }
    }
  }
}

// MARK: - Schedules

extension NetworkFaults {
  /// Puts a few faults between the other events. They end when those end.
  private mutating func addToSchedule(calm: Duration) {
    guard let repair = scenario.script.lastIndex(where: { $0.happening == .incident(.heal) }) else { return }
    let end = scenario.script[repair].time
    let times = (0..<(1 + random.below(3))).map { _ in random.duration(upTo: end) }.sorted()
    for time in times {
      now = time
      drawFault(longestAttack: end - now)
    }
    now = end
    for repair in repairs { happen(repair) }
    scenario.end += calm + Self.reviewTime
  }

  /// Only a few faults, after the cluster has settled, and with enough time in between.
  private mutating func replaceSchedule(calm: Duration) {
    scenario.script = nodes.map { Scenario.Entry(time: .zero, happening: .incident(.start($0))) }
    // In some runs, an unknown host answers all the time.
    if random.happens(perMille: 200) {
      for network in networks { happen(.on(network: network, .unknownHost(isThere: true))) }
      now += calm
    }
    for _ in 0..<(2 + random.below(5)) {
      switch random.below(10) {
      case 0: happen(.crash(drawNode()))
      case 1: happen(.kill(drawNode()))
      case 2: happen(.start(one(of: nodes)))
      case 3:
        for repair in repairs { happen(repair) }
        repairs = []
      default: drawFault(longestAttack: calm)
      }
      now += random.happens(perMille: 300) ? random.duration(upTo: .seconds(1)) : calm
    }
    for repair in repairs { happen(repair) }
    for node in nodes { happen(.start(node)) }
    scenario.end = now + calm * 2
  }

  private mutating func happen(_ incident: ExternalEvent) { scenario.insert(incident, at: now) }
}

// MARK: - Faults

extension NetworkFaults {
  /// Often the node that holds a virtual router's addresses while nothing else happens.
  private mutating func drawNode() -> String {
    let holder = one(of: scenario.blueprint.routers).candidates.max { $0.priority < $1.priority }?.node
    return random.happens(perMille: 500) ? holder ?? nodes[0] : one(of: nodes)
  }

  private mutating func drawFault(longestAttack: Duration) {
    // Often the network of a virtual router's addresses.
    let addressInterface = one(of: scenario.blueprint.routers).addressInterface ?? "eth0"
    let network = random.happens(perMille: 500) ? addressInterface : one(of: networks)
    let node = drawNode()
    func on(_ incident: ExternalEvent) -> ExternalEvent { .on(network: network, incident) }
    switch random.below(9) {
    case 0, 1:
      // The VLAN is missing on a switch port, or the port forwards late.
      happen(on(.partition([[node], nodes.filter { $0 != node } + scenario.blueprint.clients])))
      repairs.append(on(.heal))
    case 2:
      // The switch is dead.
      happen(on(.partition((nodes + scenario.blueprint.clients).map { [$0] })))
      repairs.append(on(.heal))
    case 3, 4:
      happen(on(.linkDown(node)))
      repairs.append(on(.linkUp(node)))
    case 5: happen(on(.newHardwareAddress(node)))
    case 6:
      happen(on(.unknownHost(isThere: true)))
      if random.happens(perMille: 500) { repairs.append(on(.unknownHost(isThere: false))) }
    default: happen(on(.attack(packets: 10 + random.below(200), within: longestAttack)))
    }
  }
}
