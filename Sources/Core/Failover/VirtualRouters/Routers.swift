// The virtual routers of a node, and the ways to find one. There may be hundreds, so nothing that happens for each
// packet visits them all.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The virtual routers of a node, with an index by VRID and the addresses of all of them.
public struct Routers: Sendable, RandomAccessCollection {
  /// The virtual routers in the file's order. Removed ones come last, until they have released their addresses.
  private var all: [Router] = []
  /// The deadline of each virtual router, in one array because they are read after each event.
  private var deadlines: [Instant] = []
  /// For each VRID its index; 255 if there is none.
  private var positions = [UInt8](repeating: .max, count: 256)
  /// The indices of the virtual routers that need a quorum.
  private(set) var voting: [Int] = []
  private(set) var virtualAddresses: Set<IPAddress> = []
  private(set) var virtualLinkLocals: Set<IPAddress> = []
  /// This node's addresses in the file.
  public private(set) var ownAddresses: Set<IPAddress> = []
  private(set) var routes: [Route] = []
  /// The source of advertisements over IPv6 multicast.
  private(set) var linkLocalSource: IPAddress?

  private static let never = Instant(sinceBoot: .seconds(Int64.max))

  init(_ routers: [Router] = []) {
    all = routers
    deadlines = routers.map { $0.deadline ?? Self.never }
    for (index, router) in routers.enumerated() { positions[Int(router.vrid.rawValue)] = UInt8(index) }
    let configurations = routers.map(\.configuration)
    voting = routers.indices.filter { configurations[$0].quorumRule != nil }
    virtualAddresses = Set(configurations.flatMap(\.addresses).map(\.ip))
    virtualLinkLocals = configurations.linkLocals
    ownAddresses = Set(configurations.flatMap(\.families).map(\.localAddress))
    routes = configurations.flatMap(\.routes)
    linkLocalSource = configurations.flatMap(\.families).map(\.primaryAddress).first(where: \.isLinkLocal)
  }

  public var startIndex: Int { 0 }
  public var endIndex: Int { all.count }

  public internal(set) subscript(index: Int) -> Router {
    _read { yield all[index] }
    _modify {
      defer { deadlines[index] = all[index].deadline ?? Self.never }
      yield &all[index]
    }
  }

  public subscript(vrid: VRID) -> Router? { index(of: vrid).map { all[$0] } }

  public func isActive(_ vrid: VRID) -> Bool {
    guard let index = index(of: vrid) else { return false }
    return all[index].isActive
  }

  /// The configurations of the virtual routers in the present file.
  public var configurations: [VirtualRouterConfiguration] {
    indices.filter { !all[$0].isRemoved }.map { all[$0].configuration }
  }

  var deadline: Instant? {
    guard let first = deadlines.min(), first < Self.never else { return nil }
    return first
  }

  func due(at now: Instant) -> [Int] { deadlines.indices.filter { deadlines[$0] <= now } }

  /// Makes this value's storage its own again after it was copied. Otherwise Swift would copy hundreds of virtual
  /// routers at the next event, when advertisements are due.
  mutating func detach() { all.reserveCapacity(all.count) }

  /// When a peer's latest advertisement arrived, in any virtual router.
  func lastAdvertisement(of node: String) -> Instant? {
    let senders = all.flatMap { router in router.advertiser.senders.filter { router.node(at: $0.address) == node } }
    return senders.compactMap(\.heard?.last).max()
  }

  // MARK: Finding one

  func index(of vrid: VRID) -> Int? {
    let position = Int(positions[Int(vrid.rawValue)])
    return position < all.count ? position : nil
  }

  /// The virtual router with this VRID on the network where the packet arrived. If two networks are connected by
  /// mistake, the sender shows which one is meant.
  func index(advertisedAs vrid: VRID, _ datagram: ReceivedDatagram) -> Int? {
    func isCandidate(_ index: Int) -> Bool { all[index].configuration.advertisedVRID == vrid }
    func usesArrivalInterface(_ index: Int) -> Bool {
      isCandidate(index)
        && all[index].binding.placement?.vrrpInterfaces[datagram.source.family]?.index == datagram.interfaceIndex
    }
    func isFromPeer(_ index: Int) -> Bool { all[index].configuration.peer(at: datagram.source) != nil }
    // Nearly always, a VRID is used once.
    if let usual = index(of: vrid), usesArrivalInterface(usual), isFromPeer(usual) { return usual }
    let candidates = indices.filter(isCandidate)
    return candidates.first { usesArrivalInterface($0) && isFromPeer($0) } ?? candidates.first(
      where: usesArrivalInterface) ?? candidates.first
  }

  /// The virtual router that a member's report is about. While a VRID is changed on one node after another, the
  /// addresses show it.
  func index(of report: Hello.RouterReport, in hello: Hello) -> Int? {
    func sharesAddress(_ index: Int) -> Bool {
      all[index].configuration.families.contains { family in
        family.addresses.contains { address in
          !address.ip.isLinkLocal && report.addresses.contains(AddressDigest(address.ip))
        }
      }
    }
    if let index = index(of: report.vrid) {
      if sharesAddress(index) { return index }
      // Reports leave out link-local addresses. If there are no others, the VRID alone names the virtual router.
      if report.addresses.isEmpty, all[index].configuration.addresses.allSatisfy(\.ip.isLinkLocal) { return index }
    }
    return indices.first { index in sharesAddress(index) && !hello.routers.contains { $0.vrid == all[index].vrid } }
  }

  // MARK: The file

  /// The virtual routers for a new file, each with what the file says about it. Those that the file no longer has stay
  /// until they have handed over.
  func matching(_ file: [VirtualRouterConfiguration], _ conditions: NodeConditions, at now: Instant)
    -> [(router: Router, setup: RouterSetup)]
  {
    let before = all.map(\.configuration)
    var pairs: [(router: Router, setup: RouterSetup)] = []
    var continued: Set<Int> = []
    for configuration in file {
      var setup = RouterSetup(configuration: configuration, isFromFile: true)
      guard let index = configuration.predecessor(in: before, file: file) else {
        pairs.append((Router(configuration, conditions, since: now), setup))
        continue
      }
      if configuration.canReconfigureInPlace(from: before[index]) { setup.binding = all[index].binding }
      pairs.append((all[index], setup))
      continued.insert(index)
    }
    let usedVRIDs = Set(file.map(\.vrid))
    for (index, router) in all.enumerated() where !continued.contains(index) && !usedVRIDs.contains(router.vrid) {
      guard !router.isIdle || router.quorum != nil else { continue }
      let setup = RouterSetup(
        configuration: router.configuration, isRemoved: true, binding: router.binding, isFromFile: true)
      pairs.append((router, setup))
    }
    return pairs
  }

  /// Deletes the virtual routers that were removed from the file and have released their addresses.
  ///
  /// - Returns: Whether there were any.
  mutating func forgetRemoved() -> Bool {
    // This runs after each event, and usually there is nothing to delete.
    guard let last = indices.last, all[last].isRemoved, all.contains(where: { $0.isRemoved && $0.isIdle }) else {
      return false
    }
    self = Routers(all.filter { !$0.isRemoved || !$0.isIdle })
    return true
  }
}
