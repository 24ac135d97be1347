// Stores a node's virtual routers, and finds the one that a packet belongs to. There may be hundreds, so the usual
// lookups use an index.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The virtual routers of a node, with an index by VRID and the addresses of all of them.
public struct Routers: Sendable, RandomAccessCollection {
  /// The virtual routers in configuration order. Removed ones come last, until they have released their addresses.
  private var all: [RouterController] = []
  /// A copy of each virtual router's deadline. All are scanned after each event, which is faster in a compact array.
  private var deadlines: [Instant] = []
  /// Maps each VRID to its index in `all`; 255 if the VRID is unused.
  private var positions = [UInt8](repeating: .max, count: 256)
  /// For each VRID in advertisements, the indexes of the virtual routers that use it.
  private var advertisers: [[Int]] = Array(repeating: [], count: 256)
  private(set) var virtualAddresses: Set<IPAddress> = []
  private(set) var virtualLinkLocals: Set<IPAddress> = []
  /// This node's own (not virtual) addresses, as configured.
  public private(set) var ownAddresses: Set<IPAddress> = []
  private(set) var routes: [Route] = []
  /// The source of advertisements over IPv6 multicast.
  private(set) var linkLocalSource: IPAddress?

  private static let never = Instant(sinceBoot: .seconds(Int64.max))

  init(_ routers: [RouterController] = []) {
    all = routers
    deadlines = routers.map { $0.deadline ?? Self.never }
    for (index, router) in routers.enumerated() { positions[Int(router.vrid.rawValue)] = UInt8(index) }
    let configurations = routers.map(\.configuration)
    for index in all.indices { advertisers[Int(configurations[index].advertisedVRID.rawValue)].append(index) }
    virtualAddresses = Set(configurations.flatMap(\.addresses).map(\.ip))
    virtualLinkLocals = configurations.linkLocals
    ownAddresses = Set(configurations.flatMap(\.families).map(\.localAddress))
    routes = configurations.flatMap(\.routes)
    linkLocalSource = configurations.flatMap(\.families).map(\.primaryAddress).first(where: \.isLinkLocal)
  }

  public var startIndex: Int { 0 }
  public var endIndex: Int { all.count }

  public internal(set) subscript(index: Int) -> RouterController {
    _read { yield all[index] }
    _modify {
      defer { deadlines[index] = all[index].deadline ?? Self.never }
      yield &all[index]
    }
  }

  public subscript(vrid: VRID) -> RouterController? { index(of: vrid).map { all[$0] } }

  public func isActive(_ vrid: VRID) -> Bool {
    guard let index = index(of: vrid) else { return false }
    return all[index].isActive
  }

  /// The configurations of all virtual routers that have not been removed.
  public var configurations: [VirtualRouterConfiguration] {
    indices.filter { !all[$0].isRemoved }.map { all[$0].configuration }
  }

  var deadline: Instant? {
    guard let first = deadlines.min(), first < Self.never else { return nil }
    return first
  }

  func due(at now: Instant) -> [Int] { deadlines.indices.filter { deadlines[$0] <= now } }

  /// Triggers the array's copy-on-write now, after this value was copied. Otherwise Swift would copy hundreds of
  /// virtual routers at the next event, which could delay advertisements.
  mutating func detach() { all.reserveCapacity(all.count) }

  /// When a peer's latest advertisement arrived, in any virtual router.
  func lastAdvertisement(of node: String) -> Instant? {
    let senders = all.flatMap { router in router.advertiser.senders.filter { router.node(at: $0.address) == node } }
    return senders.compactMap(\.heard?.last).max()
  }

  // MARK: Lookup

  func index(of vrid: VRID) -> Int? {
    let position = Int(positions[Int(vrid.rawValue)])
    return position < all.count ? position : nil
  }

  /// The index of the virtual router that an advertisement belongs to. Several may use the same VRID on different
  /// networks, so this prefers one on the arrival interface, and among those, one that has the sender as a peer.
  func index(advertisedAs vrid: VRID, _ datagram: ReceivedDatagram) -> Int? {
    let candidates = advertisers[Int(vrid.rawValue)]
    guard candidates.count > 1 else { return candidates.first }
    func usesArrivalInterface(_ index: Int) -> Bool {
      all[index].binding.placement?.vrrpInterfaces[datagram.source.family]?.index == datagram.interfaceIndex
    }
    func isFromPeer(_ index: Int) -> Bool { all[index].configuration.peer(at: datagram.source) != nil }
    if let usual = index(of: vrid), candidates.contains(usual), usesArrivalInterface(usual), isFromPeer(usual) {
      return usual
    }
    return candidates.first { usesArrivalInterface($0) && isFromPeer($0) } ?? candidates.first(
      where: usesArrivalInterface) ?? candidates.first
  }

  /// The index of the virtual router that a member's report is about. If the VRID does not match, the addresses
  /// identify it, because the nodes disagree on the VRID while a change of it is rolled out.
  func index(of report: Hello.RouterReport, in hello: Hello) -> Int? {
    func sharesAddress(_ index: Int) -> Bool {
      all[index].inputs.configuration.families.contains { family in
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

  // MARK: Reloading the configuration

  /// Pairs each entry of a new configuration with an existing or new virtual router, and the setup to apply to it.
  /// Removed virtual routers are appended if they still have to hand over.
  func matching(_ newConfigurations: [VirtualRouterConfiguration], _ conditions: NodeConditions, at now: Instant)
    -> [(router: RouterController, setup: RouterSetup)]
  {
    let before = all.map(\.configuration)
    var pairs: [(router: RouterController, setup: RouterSetup)] = []
    var continued: Set<Int> = []
    for configuration in newConfigurations {
      var setup = RouterSetup(configuration: configuration, isNewConfiguration: true)
      guard let index = configuration.predecessor(in: before, new: newConfigurations) else {
        pairs.append((RouterController(configuration, conditions, since: now), setup))
        continue
      }
      if configuration.canReconfigureInPlace(from: before[index]) { setup.binding = all[index].binding }
      pairs.append((all[index], setup))
      continued.insert(index)
    }
    let usedVRIDs = Set(newConfigurations.map(\.vrid))
    for (index, router) in all.enumerated() where !continued.contains(index) && !usedVRIDs.contains(router.vrid) {
      guard !router.isIdle else { continue }
      let setup = RouterSetup(
        configuration: router.configuration, isRemoved: true, binding: router.binding, isNewConfiguration: true)
      pairs.append((router, setup))
    }
    return pairs
  }

  /// Deletes the virtual routers that were removed from the configuration and have released their addresses.
  ///
  /// - Returns: Whether there were any.
  mutating func forgetRemoved() -> Bool {
    // Return early if possible: this runs after each event, and usually there is nothing to delete.
    guard let last = indices.last, all[last].isRemoved, all.contains(where: { $0.isRemoved && $0.isIdle }) else {
      return false
    }
    self = Routers(all.filter { !$0.isRemoved || !$0.isIdle })
    return true
  }
}
