// The faults that a rehearsal injects, and the parts of the cluster file that they concern.

import Configuration
import Testbed

/// Injected on the node that holds the addresses, and repaired afterwards.
enum RehearsalFault: Sendable, Hashable {
  /// The stub that these trackers check is killed.
  case stubKilled(Stub, trackers: [TrackerName])
  case node(Fault)

  /// What a rehearsal runs on each node for the trackers to check.
  enum Stub: Sendable, Hashable {
    case service(port: UInt16)
    case process(name: String)
    /// A service in a container. The container engine reports its state.
    case container
    case engine(socket: String)

    fileprivate var keyword: Keyword {
      switch self {
      case .service, .container: .service
      case .process: .process
      case .engine: .engine
      }
    }

    /// A service is named after the trackers that check it.
    fileprivate func name(checkedBy trackers: [TrackerName]) -> String {
      switch self {
      case .service: trackers.map(\.rawValue).joined(separator: ", ")
      case .container: "container"
      case .process(let name): name
      case .engine: "Docker"
      }
    }
  }

  private var words: (keyword: Keyword, subject: String, happening: String, repair: String) {
    switch self {
    case .stubKilled(let stub, let trackers): (stub.keyword, stub.name(checkedBy: trackers), "killed", "started")
    case .node(.stop): (.stop, "vipd", "stopped", "started")
    case .node(.hostCrash): (.host, "power", "cut", "restored")
    case .node(.linkDown): (.link, "link", "cut", "restored")
    case .node(let fault): preconditionFailure("a rehearsal does not inject \(fault)")
    }
  }

  /// The text before "on swarm1".
  var happening: String { "\(words.subject) \(words.happening)" }

  /// The same for the repair.
  var repair: String { "\(words.subject) \(words.repair)" }

  /// Selects it in `--only`.
  var keyword: Keyword { words.keyword }

  /// In the order in which faults are injected.
  enum Keyword: String, Sendable, Hashable, CaseIterable {
    case service
    case process
    case engine
    case stop
    case host
    case link
  }
}

extension ClusterConfiguration {
  /// The faults that concern a virtual router.
  func faults(of router: VirtualRouterEntry) -> [RehearsalFault] {
    let stubs = router.trackers.flatMap { entry in
      (tracker(named: entry.tracker)?.kind.stubs ?? []).map { (stub: $0, tracker: entry.tracker) }
    }
    // The container serves the standard port, so the checks of that port fail with it.
    let hasContainer = stubs.contains { $0.stub == .container }
    let usesByStub = Dictionary(grouping: stubs) { use in
      hasContainer && use.stub == .service(port: Self.standardPort) ? .container : use.stub
    }
    let killed = usesByStub.map { stub, uses in
      RehearsalFault.stubKilled(stub, trackers: uses.map(\.tracker))
    }.sorted { $0.happening < $1.happening }
    let ofNode: [Fault] = [.stop, .hostCrash, .linkDown]
    let all = killed + ofNode.map(RehearsalFault.node)
    return RehearsalFault.Keyword.allCases.flatMap { keyword in all.filter { $0.keyword == keyword } }
  }

  /// The port that clients of a virtual router use: that of the service that its trackers check.
  func servicePort(of router: VirtualRouterEntry) -> UInt16 {
    for case .service(let port) in router.trackers.flatMap({ tracker(named: $0.tracker)?.kind.stubs ?? [] }) {
      return port
    }
    return Self.standardPort
  }

  /// The port of services whose tracker does not name one.
  static let standardPort: UInt16 = 80
}

extension ClusterConfiguration.TrackerKind {
  /// The stubs that a tracker of this kind needs, according to the file. If one is killed, the tracker fails. Empty if a rehearsal
  /// has none.
  var stubs: [RehearsalFault.Stub] {
    switch self {
    case .process(let check):
      if case .name(let name) = check.match { [.process(name: name)] } else { [] }
    case .http(let check): check.socket == nil && !check.isSecure ? [.service(port: check.service.port)] : []
    case .tcp(let service): [.service(port: service.port)]
    case .docker(let check): [.engine(socket: check.socket)] + (check.workload == nil ? [] : [.container])
    case .swarm(let check): [.engine(socket: check.socket)]
    case .script(let check): Self.stubs(forCommand: check.words)
    case .unit, .file, .interface: []
    }
  }

  /// Most check scripts ask a service. Its port is the one in their arguments.
  private static func stubs(forCommand words: [String]) -> [RehearsalFault.Stub] {
    let arguments = words.dropFirst()
    switch words.first?.split(separator: "/").last {
    case "pgrep", "pidof", "killall": return arguments.last { !$0.hasPrefix("-") }.map { [.process(name: $0)] } ?? []
    case "systemctl", "test", "true", "false", "[": return []
    default:
      return [.service(port: ClusterConfiguration.ScriptCheck.port(in: words) ?? ClusterConfiguration.standardPort)]
    }
  }
}
