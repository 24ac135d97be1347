import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// The simulated networks as checkers see them: which frames can arrive, and how late.
struct NetworkModel: Sendable {
  private var networks: Networks
  /// Whether every frame reaches every endpoint of every network, once and in order.
  private(set) var isWhole = true
  /// Whether every frame other than VRRP reaches every endpoint, once and in order. VRRP may be blocked.
  private(set) var carriesFrames = true
  /// Whether no link is cut or blocked, or loses, duplicates, or reorders frames. The network may still be partitioned.
  private(set) var haveCleanLinks = true
  /// The longest time that any frame may have taken so far.
  private(set) var worstLatency = LinkQuality().worstLatency

  init(_ cluster: SimulatedCluster) { networks = Networks(cluster) }

  /// The names of the interfaces. VRRP uses the first one.
  var names: [String] { networks.names }

  /// Adds the interfaces that a cluster file names.
  mutating func add(_ configurations: [VirtualRouterConfiguration]) { networks.add(configurations) }

  /// Applies an event that concerns the links between hosts. Others change nothing.
  mutating func apply(_ incident: ExternalEvent) {
    networks.apply(incident)
    let links = networks.segments.flatMap(\.links)
    let areOpen = links.allSatisfy { $0.cutFamilies.isEmpty && $0.quality.isClean }
    let isBlocked = links.contains(where: \.isBlocked)
    carriesFrames = areOpen && networks.segments.flatMap(\.groups).allSatisfy { $0 == nil }
    isWhole = carriesFrames && !isBlocked
    haveCleanLinks = areOpen && !isBlocked
    worstLatency = links.map(\.quality.worstLatency).reduce(worstLatency, max)
  }

  /// Whether frames arrive in both directions, apart from random losses.
  func connects(_ one: String, _ other: String, on name: String) -> Bool {
    let segment = networks.segments[networks.interface(name) - 1]
    let (one, other) = (networks.number(of: one), networks.number(of: other))
    return segment.reaches(other, from: one) && segment.reaches(one, from: other)
  }
}

extension LinkQuality {
  /// Every frame arrives once, and in order.
  var isClean: Bool { lossPerMille == 0 && duplicationPerMille == 0 && reorderingPerMille == 0 }

  /// The maximum time that a frame takes.
  var worstLatency: Duration { latency + jitter + (isClean ? .zero : reorderingDelay) }
}
