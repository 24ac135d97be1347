// Reads scenarios from text. There is one statement per line, and `#` begins a comment. Durations are 3s, 2.5s, 20ms,
// 300us.
//
//   seed 7
//   node swarm1 10.0.10.31,fd10::31 eth1 10.0.20.31
//   router ingress vrid 12 addresses 10.0.10.39/24 members swarm1:200,swarm2:150 preempt true track docker:-120
//   check docker every 5s rise 1 fall 3
//   client laptop
//   at 5s: on eth1 partition swarm1 | swarm2 laptop
//   at 10s: crash swarm1
//     expect swarm2 active for ingress within 3.4s
//   end 20s
//
// The first addresses of a node are on the network that VRRP uses. Events are written like `ExternalEvent.description`.
// `preempt` is true, false, default, or a delay. A router keeps connections unless it has `connections ignore`, and `notify
// start 1s stop 3s` gives it a script. `demotion 21` stands for `verify: {failover: true}`, with the priority that a
// demotion costs. `start-plain` starts a plain VRRP router, such as keepalived, in place of vipd.

import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// A line that cannot be parsed.
struct ScenarioError: Error, CustomStringConvertible {
  var line: Int
  var words: String
  var description: String { "line \(line): \(words)" }
}

extension Scenario {
  public init(text: String) throws {
    for (index, line) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
      let statement = line.prefix { $0 != "#" }
      var words = Words(statement, line: index + 1)
      if !words.isEmpty { try read(&words) }
    }
  }

  private mutating func read(_ words: inout Words) throws {
    switch try words.next() {
    case "seed": seed = UInt64(try words.number())
    case "node": blueprint.nodes.append(try words.node())
    case "router": blueprint.routers.append(try words.router())
    case "quorum": blueprint.checks[try words.next()]?.isQuorum = true
    case "check":
      let name = try words.next()
      try words.expect("every")
      blueprint.checks[name] = try PolledCheck(
        interval: words.duration(), rise: words.number(after: "rise"), fall: words.number(after: "fall"))
    case "client": blueprint.clients.append(try words.next())
    case "at":
      let time = try words.duration()
      // One line can have several events: `start swarm1 swarm2`.
      for happening in try words.happenings() { script.append(Entry(time: time, happening: happening)) }
    case "expect":
      guard !script.isEmpty else { throw words.error("'expect' must follow an event") }
      script[script.count - 1].expectations.append(try words.expectation())
    case "end": end = try words.duration()
    case let other: throw words.error("unknown statement '\(other)'")
    }
    try words.finish()
  }
}

/// The words of one line, read one after the other.
private struct Words {
  private var rest: ArraySlice<Substring>
  private let line: Int

  init(_ text: Substring, line: Int) {
    rest = text.split(whereSeparator: { $0 == " " })[...]
    self.line = line
  }

  var isEmpty: Bool { rest.isEmpty }

  func error(_ words: String) -> ScenarioError { ScenarioError(line: line, words: words) }

  func finish() throws { if let extra = rest.first { throw error("unexpected '\(extra)'") } }

  /// The next word, without a colon at its end.
  mutating func next() throws -> String {
    guard let word = rest.popFirst() else { throw error("incomplete line") }
    return String(word.last == ":" ? word.dropLast() : word)
  }

  mutating func take(_ word: String) -> Bool {
    guard let first = rest.first, first == word else { return false }
    rest.removeFirst()
    return true
  }

  mutating func expect(_ phrase: String) throws {
    for word in phrase.split(separator: " ") where !take(String(word)) { throw error("missing '\(word)'") }
  }

  mutating func number(after phrase: String = "") throws -> Int {
    try expect(phrase)
    let word = try next()
    guard let number = Int(word) else { throw error("'\(word)' is not a number") }
    return number
  }

  mutating func duration() throws -> Duration {
    let word = try next()
    let units: [(String, Int)] = [("us", 1), ("ms", 1000), ("s", 1_000_000)]
    guard let (unit, microseconds) = units.first(where: { word.hasSuffix($0.0) }),
      let value = Double(word.dropLast(unit.count))
    else { throw error("'\(word)' is not a duration") }
    return .microseconds(Int((value * Double(microseconds)).rounded()))
  }

  mutating func list<Element>() throws -> [Element] where Element: ReadFromText {
    try next().split(separator: ",").map { text in
      guard let element = Element(text) else { throw error("'\(text)' is not an address") }
      return element
    }
  }

  mutating func vrid() throws -> VRID {
    guard let vrid = UInt8(exactly: try number()).flatMap(VRID.init) else {
      throw error("a VRID must be from 1 to 255")
    }
    return vrid
  }

  mutating func priority(_ text: some StringProtocol) throws -> Priority {
    guard let priority = UInt8(text).flatMap(Priority.init) else { throw error("'\(text)' is not a priority") }
    return priority
  }

  mutating func interval() throws -> AdvertisementInterval {
    let duration = try duration()
    guard let interval = AdvertisementInterval(centiseconds: Int(duration / .milliseconds(10))) else {
      throw error("an interval must be from 10ms to 40.95s")
    }
    return interval
  }

  mutating func preemption() throws -> Preemption {
    if take("true") { return .immediate }
    if take("false") { return .never }
    if take("default") { return .standard }
    return .after(try duration())
  }

  mutating func version() throws -> VRRPVersion {
    if take("2") { return .v2 }
    try expect("3")
    return .v3
  }

  mutating func transport() throws -> Transport {
    if take("multicast") { return .multicast }
    try expect("unicast")
    return .unicast
  }

  /// `start 1s stop 3s`, and then perhaps `failing`
  mutating func scriptTimes() throws -> ScriptTimes {
    try expect("start")
    let start = try duration()
    try expect("stop")
    let stop = try duration()
    guard start > .zero, stop > .zero else { throw error("a script must take some time") }
    var times = ScriptTimes(start: start, stop: stop)
    times.keepsFailing = take("failing")
    return times
  }

  /// `docker:-120`
  mutating func pair() throws -> (Substring, Substring) {
    guard let word = rest.popFirst() else { throw error("incomplete line") }
    let parts = word.split(separator: ":")
    guard parts.count == 2 else { throw error("'\(word)' must be two words separated by a colon") }
    return (parts[0], parts[1])
  }
}

private protocol ReadFromText { init?(_ text: Substring) }
extension IPAddress: ReadFromText {}
extension InterfaceAddress: ReadFromText {}

// MARK: - Statements

extension Words {
  mutating func node() throws -> Blueprint.NodePlan {
    var node = Blueprint.NodePlan(name: try next(), addresses: try list())
    while !isEmpty {
      let network = try next()
      let addresses: [IPAddress] = try list()
      node.homes += addresses.map { SimulatedCluster.Home(network: network, address: $0) }
    }
    return node
  }

  mutating func router() throws -> Blueprint.RouterPlan {
    let name = try next()
    try expect("vrid")
    var router = Blueprint.RouterPlan(name: name, vrid: try vrid(), addresses: [], candidates: [])
    while !isEmpty {
      switch try next() {
      case "addresses": router.addresses = try list()
      case "members":
        router.candidates = try candidates()
      case "interval": router.interval = try interval()
      case "preempt": router.preemption = try preemption()
      case "track":
        let (tracker, weight) = try pair()
        router.trackers.append(TrackerWeight(tracker: String(tracker), weight: Int(weight) ?? 0))
      case "connections":
        try expect("ignore")
        router.keepsConnections = false
      case "demotion": router.demotionStep = try number()
      case "notify": router.notify = try scriptTimes()
      case "address-interface": router.addressInterface = try next()
      case "transport":
        router.transport = try transport()
      case "when_all_fail":
        try expect("release")
        router.releasesWhenUnhealthy = true
      case "version":
        router.version = try version()
      case "password":
        router.password = SimplePassword(try next())
      case let other: throw error("unknown router option '\(other)'")
      }
    }
    return router
  }

  /// `swarm1:200,swarm2:150`
  private mutating func candidates() throws -> [Blueprint.Candidate] {
    try next().split(separator: ",").map { text in
      let parts = text.split(separator: ":")
      guard parts.count == 2 else { throw error("'\(text)' must be NODE:PRIORITY") }
      return Blueprint.Candidate(node: String(parts[0]), priority: try priority(parts[1]))
    }
  }

  mutating func happenings() throws -> [Scenario.Happening] {
    let verb = try next()
    switch verb {
    case "start", "start-plain", "crash", "kill", "stop", "resume", "overrule", "freeze", "thaw", "flush":
      var incidents: [Scenario.Happening] = []
      repeat { incidents.append(.incident(try incident(verb, try next()))) } while !isEmpty
      return incidents
    case "stall": return [.incident(.stall(try next(), try duration()))]
    case "delay": return [.incident(.delay(take("switch") ? nil : try next(), try duration()))]
    case "link":
      let node = try next()
      return [.incident(try isUp() ? .linkUp(node) : .linkDown(node))]
    case "hang": return [.incident(.hang(try next(), isHanging: true))]
    case "unhang": return [.incident(.hang(try next(), isHanging: false))]
    case "firewall": return [.incident(.firewall(try next(), isUp: try isUp()))]
    case "port": return [.incident(.port(try next(), isOpen: try isUp()))]
    case "route": return [.incident(.route(try next(), isThere: try isUp()))]
    case "spoofing-filter": return [.incident(.spoofingFilter(try next(), isUp: try isUp()))]
    case "manual": return [.incident(.manual(try next(), isThere: try isUp()))]
    case "tracker":
      let tracker = try next()
      try expect("on")
      let node = try next()
      return [.incident(.tracker(tracker, on: node, isUp: try isUp()))]
    case "fail":
      let check = try next()
      try expect("on")
      return [.incident(.fail(check, on: try next(), runs: try number(after: "runs")))]
    case "reload": return [.reload(try next(), router: try next(), try change())]
    case "cut":
      let from = try next()
      try expect(">")
      let to = try next()
      let family = isEmpty ? nil : IPFamily(rawValue: try next())
      return [.incident(.cut(from: from, to: to, family))]
    case "block":
      let from = try next()
      try expect(">")
      return [.incident(.block(from: from, to: try next()))]
    case "partition":
      var groups: [[String]] = [[]]
      while !isEmpty {
        if take("|") { groups.append([]) } else { groups[groups.count - 1].append(try next()) }
      }
      return [.incident(.partition(groups))]
    case "move": return [.incident(.move(try next(), to: try next()))]
    case "drain": return [.incident(.drain(try next(), isForced: take("forced")))]
    case "heal": return [.incident(.heal)]
    case "hardware": return [.incident(.newHardwareAddress(try next()))]
    case "unknown-host": return [.incident(.unknownHost(isThere: try isUp()))]
    case "attack":
      let packets = try number()
      try expect("within")
      return [.incident(.attack(packets: packets, within: try duration()))]
    case "on":
      let network = try next()
      return try happenings().map { happening in
        guard case .incident(let incident) = happening else { throw error("a reload does not concern a network") }
        return .incident(.on(network: network, incident))
      }
    case "network": return [.incident(try network())]
    default: throw error("unknown event '\(verb)'")
    }
  }

  private func incident(_ verb: String, _ node: String) throws -> ExternalEvent {
    switch verb {
    case "start": .start(node)
    case "start-plain": .startPlain(node)
    case "crash": .crash(node)
    case "kill": .kill(node)
    case "stop": .stop(node)
    case "resume": .resume(node)
    case "overrule": .overrule(node)
    case "flush": .flush(node)
    case "freeze": .freeze(node)
    case "thaw": .thaw(node)
    default: throw error("unknown node event '\(verb)'")
    }
  }

  private mutating func isUp() throws -> Bool {
    if take("up") { return true }
    try expect("down")
    return false
  }

  private mutating func network() throws -> ExternalEvent {
    let first = try next()
    var link: (from: String, to: String)?
    if take(">") { link = (first, try next()) } else { rest = [Substring(first)] + rest }
    var quality = LinkQuality()
    while !isEmpty {
      switch try next() {
      case "latency": quality.latency = try duration()
      case "jitter": quality.jitter = try duration()
      case "loss": quality.lossPerMille = try perMille()
      case "duplication": quality.duplicationPerMille = try perMille()
      case "reordering":
        quality.reorderingPerMille = try perMille()
        try expect("by")
        quality.reorderingDelay = try duration()
      case let other: throw error("unknown network option '\(other)'")
      }
    }
    return link.map { .linkQuality(quality, from: $0.from, to: $0.to) } ?? .quality(quality)
  }

  /// `30%` or `300/1000`.
  private mutating func perMille() throws -> Int {
    let word = try next()
    if word.hasSuffix("%"), let percent = Int(word.dropLast()) { return percent * 10 }
    if word.hasSuffix("/1000"), let share = Int(word.dropLast(5)) { return share }
    throw error("'\(word)' is not a share such as 30% or 300/1000")
  }

  private mutating func change() throws -> Scenario.Change {
    switch try next() {
    case "interval": return .interval(try interval())
    case "preempt": return .preemption(try preemption())
    case "addresses": return .addresses(try list())
    case "priorities": return .priorities(try candidates())
    case "version": return .version(try version())
    case "transport": return .transport(try transport())
    case "priority": return .priority(try priority(try next()))
    case "track":
      let (tracker, weight) = try pair()
      return .weight(tracker: String(tracker), Int(weight) ?? 0)
    case "removed": return .removal
    case "without": return .without(try next())
    case let other: throw error("a reload cannot change '\(other)'")
    }
  }

  mutating func expectation() throws -> Scenario.Expectation {
    let first = try next()
    if take("keeps") { return .kept(by: first, router: try next()) }
    if take("finds") {
      let router = try next()
      try expect("at")
      let node = try next()
      try expect("within")
      return .found(client: first, router: router, at: node, within: try duration())
    }
    if take("unheld") {
      try expect("for at most")
      return .unheld(router: first, atMost: try duration())
    }
    if take("moves") {
      var holders = [try next()]
      while take(">") { holders.append(try next()) }
      return .moves(router: first, holders)
    }
    if take("held") {
      try expect("twice for at most")
      return .contested(router: first, atMost: try duration())
    }
    var nodes = first == "nobody" ? [] : [first]
    while take("and") { nodes.append(try next()) }
    try expect("active for")
    let router = try next()
    try expect("within")
    return .held(by: nodes, router: router, within: try duration())
  }
}
