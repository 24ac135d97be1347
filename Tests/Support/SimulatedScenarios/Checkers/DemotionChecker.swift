import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Checks that another node's fault never demotes a node, and that demotions end without an admin: some time after the
/// last injected event, no node is demoted whose checks pass, and to whose port a peer can connect.
struct DemotionChecker: Checker {
  /// Ten minutes, and a margin for a demotion that begins just after the last repair.
  static let timeLimit = Duration.seconds(630)

  /// One for each node that was demoted, and is repaired when the time limit ends.
  private(set) var verdicts = 0
  private var demoted: Set<Place> = []
  /// The demotions that have no verdict yet, including those that have ended.
  private var unjudged: Set<Place> = []
  /// The nodes whose port is closed.
  private var closedNodes: Set<String> = []
  /// The nodes that any event so far may have made unreachable.
  private var suspects: Set<String> = []
  private var lastIncident = Instant(sinceBoot: .zero)

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    for event in step.trace { record(event, at: step.time) }
    return unjustDemotions(in: step, model) + overdueDemotions(model)
  }

  private mutating func unjustDemotions(in step: Step, _ model: ClusterModel) -> [String] {
    for case .incident(let incident) in step.trace { suspects.formUnion(incident.victims ?? model.nodes.map(\.name)) }
    return step.trace.compactMap { event in
      guard case .noticed(let node, .demoted(let vrid, true)) = event, !suspects.contains(node) else { return nil }
      return "\(node), VRID \(vrid): demoted, although nothing has happened to it"
    }
  }

  private mutating func overdueDemotions(_ model: ClusterModel) -> [String] {
    guard model.time >= lastIncident + Self.timeLimit, model.carriesVRRP else { return [] }
    let repaired = unjudged.filter { isRepaired($0, model) }
    unjudged.subtract(repaired)
    verdicts += repaired.count
    let overdue = repaired.intersection(demoted)
    return overdue.map { "\($0.node), VRID \($0.vrid): still demoted long after its repair" }.sorted()
  }

  private mutating func record(_ event: TraceEvent, at time: Instant) {
    if case .incident = event { lastIncident = time }
    switch event {
    case .noticed(let node, .demoted(let vrid, true)):
      demoted.insert(Place(node: node, vrid: vrid))
      unjudged.insert(Place(node: node, vrid: vrid))
    case .noticed(let node, .demoted(let vrid, false)): demoted.remove(Place(node: node, vrid: vrid))
    case .incident(.crash(let node)): demoted = demoted.filter { $0.node != node }
    case .incident(.port(let node, isOpen: false)): closedNodes.insert(node)
    case .incident(.port(let node, isOpen: true)): closedNodes.remove(node)
    default: break
    }
  }

  private func isRepaired(_ place: Place, _ model: ClusterModel) -> Bool {
    guard let node = model[place.node], let configuration = node.configuration(of: place.vrid) else { return false }
    let checksPass = configuration.trackers.allSatisfy { node.trackers[$0.tracker] == true }
    guard checksPass, !closedNodes.contains(node.name) else { return false }
    // A check may just have recovered, and the demotion ends only with the monitor's next update.
    guard model.time - node.lastChange >= .seconds(1) else { return false }
    return model.nodes.contains { peer in
      peer.talks(to: node, in: place.vrid) && node.talks(to: peer, in: place.vrid)
    }
  }
}

extension NodeModel {
  /// Whether this node runs, has a network, and has `other` as a peer in the virtual router.
  fileprivate func talks(to other: Self, in vrid: VRID) -> Bool {
    guard isRunning, !isFrozen, hasLink, !hasFirewall, let configuration = configuration(of: vrid) else { return false }
    return configuration.families.flatMap(\.peers).contains { $0.node == other.name }
  }
}

extension ExternalEvent {
  /// The nodes that this event may make unreachable; nil for all.
  fileprivate var victims: [String]? {
    switch self {
    case .start, .stop, .drain, .move, .resume, .overrule, .tracker, .fail, .heal, .quality, .linkQuality, .linkUp,
      .thaw, .stall, .delay, .attack, .unknownHost, .newHardwareAddress, .route:
      []
    case .crash(let node), .kill(let node), .freeze(let node), .hang(let node, _), .linkDown(let node),
      .flush(let node), .manual(let node, _), .firewall(let node, _), .port(let node, _), .spoofingFilter(let node, _),
      .startPlain(let node):
      [node]
    case .reload, .cut, .block, .partition: nil
    case .on(_, let incident): incident.victims
    }
  }
}
