// The network between the hosts: for each direction of each link, whether a frame arrives, how often, and when.

import NetworkTypes

/// How one direction of a link delays, loses, and reorders frames.
public struct LinkQuality: Sendable, Hashable {
  public var latency = Duration.microseconds(300)
  /// The maximum of a random addition to the latency. Frames of one link still arrive in order.
  public var jitter = Duration.zero
  public var lossPerMille = 0
  /// The share of frames that arrive twice.
  public var duplicationPerMille = 0
  /// The share of frames that are delayed by up to `reorderingDelay`, so that later frames overtake them.
  public var reorderingPerMille = 0
  public var reorderingDelay = Duration.milliseconds(20)

  public init() {}
}

/// What happens to a frame on a link.
public enum Passage: Sendable, Hashable {
  case arrives
  /// Lost at random.
  case lost
  /// Lost because the link is cut or blocked.
  case cut
}

/// One broadcast domain. Its endpoints are numbered: nodes first, then clients.
public struct Segment: Sendable {
  private let endpoints: [String]
  /// One for each direction of each link. The index is the sender's number times the number of endpoints, plus the receiver's
  /// number.
  public private(set) var links: [Link]
  /// Each endpoint's side of the partition; nil if it can reach all sides.
  public private(set) var groups: [Int?]

  public struct Link: Sendable {
    public var quality = LinkQuality()
    public var cutFamilies: Set<IPFamily> = []
    /// Whether VRRP is dropped.
    public var isBlocked = false
    /// When the latest frame that was not reordered arrives.
    var lastArrival = Instant(sinceBoot: .zero)
  }

  init(endpoints: [String]) {
    self.endpoints = endpoints
    links = Array(repeating: Link(), count: endpoints.count * endpoints.count)
    groups = Array(repeating: nil, count: endpoints.count)
  }

  func number(of name: String) -> Int {
    guard let number = endpoints.firstIndex(of: name) else { preconditionFailure("no host is called \(name)") }
    return number
  }

  /// Applies an event that concerns the network. Others change nothing.
  mutating func apply(_ incident: ExternalEvent) {
    switch incident {
    case .cut(let from, let to, let family):
      links[link(from, to)].cutFamilies.formUnion(family.map { [$0] } ?? IPFamily.allCases)
    case .block(let from, let to): links[link(from, to)].isBlocked = true
    case .partition(let parts):
      groups = endpoints.map { name in parts.firstIndex { $0.contains(name) } }
    case .heal:
      groups = groups.map { _ in nil }
      for index in links.indices {
        links[index].cutFamilies = []
        links[index].isBlocked = false
      }
    case .quality(let quality):
      for index in links.indices { links[index].quality = quality }
    case .linkQuality(let quality, let from, let to): links[link(from, to)].quality = quality
    default: break
    }
  }

  /// See ``ExternalEvent/delay(_:_:)``.
  mutating func delayFrames(of host: String?, until end: Instant) {
    for from in endpoints {
      for to in endpoints where host == nil || host == from || host == to {
        links[link(from, to)].lastArrival = max(links[link(from, to)].lastArrival, end)
      }
    }
  }

  private func link(_ from: String, _ to: String) -> Int { number(of: from) * endpoints.count + number(of: to) }

  /// Whether frames of all these families arrive, apart from random losses.
  public func reaches(_ receiver: Int, from sender: Int, in families: [IPFamily] = IPFamily.allCases) -> Bool {
    if let mine = groups[sender], let other = groups[receiver], mine != other { return false }
    return links[sender * endpoints.count + receiver].cutFamilies.isDisjoint(with: families)
  }

  /// Sends one frame.
  ///
  /// - Parameter isVRRP: whether a firewall may drop it.
  /// - Returns: what happens to the frame, and when it arrives: once, twice, or never.
  mutating func carry(
    from sender: Int, to receiver: Int, _ family: IPFamily, isVRRP: Bool = false, at now: Instant,
    _ random: inout SplitMix64
  ) -> (Passage, arrivals: [Instant]) {
    let index = sender * endpoints.count + receiver
    let quality = links[index].quality
    if let mine = groups[sender], let other = groups[receiver], mine != other { return (.cut, []) }
    if links[index].cutFamilies.contains(family) || isVRRP && links[index].isBlocked { return (.cut, []) }
    if random.happens(perMille: quality.lossPerMille) { return (.lost, []) }
    var arrivals = [arrival(on: index, quality, now, &random)]
    if random.happens(perMille: quality.duplicationPerMille) {
      arrivals.append(arrival(on: index, quality, now, &random))
    }
    return (.arrives, arrivals)
  }

  private mutating func arrival(
    on index: Int, _ quality: LinkQuality, _ now: Instant, _ random: inout SplitMix64
  ) -> Instant {
    let arrival = now + quality.latency + random.duration(upTo: quality.jitter)
    if random.happens(perMille: quality.reorderingPerMille) {
      return arrival + random.duration(upTo: quality.reorderingDelay)
    }
    links[index].lastArrival = max(arrival, links[index].lastArrival)
    return links[index].lastArrival
  }
}
