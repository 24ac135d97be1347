// Turns Docker labels into virtual routers, one for each address, or says why it does not. Pure.
//
// Nodes may see different labels. So the name, the VRID, and the order of nodes follow from the address and the file
// alone.

import NetworkTypes
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// A cluster file combined with the labels of the services that a node sees.
public struct LabelTable: Sendable {
  /// One label must not fill the status.
  private static let maxProblemsPerService = 4

  /// The file's virtual routers, and then those of the labels.
  public private(set) var cluster: ClusterConfiguration
  /// What is wrong with the labels. Each problem names its service.
  public private(set) var problems: [Problem] = []
  /// The service that has each address.
  public private(set) var owners: [IPAddress: String] = [:]

  private let file: ClusterConfiguration
  private let hostAddresses: Set<IPAddress>
  private let slots: [IPAddress: Slot]

  /// An address that labels may use, and the VRID that is reserved for it.
  private struct Slot {
    var address: InterfaceAddress
    var vrid: VRID
  }

  /// Why a service does not get an address.
  private struct Refusal {
    var reason: String
    var advice: String?
  }

  /// Assigns the addresses that `services` ask for.
  ///
  /// - Parameters:
  ///   - file: the configuration. Virtual routers that an earlier table has added to it are replaced.
  ///   - earlier: the ``owners`` of the last table. They keep their addresses; otherwise the oldest service gets one.
  ///   - hostAddresses: the addresses of this host that vipd has not added.
  public init(
    _ file: ClusterConfiguration, services: [LabeledService], earlier: [IPAddress: String] = [:],
    hostAddresses: Set<IPAddress> = []
  ) {
    cluster = file
    cluster.virtualRouters.removeAll { $0.service != nil }
    self.file = cluster
    self.hostAddresses = hostAddresses
    slots = Self.slots(in: cluster)
    guard file.labels != nil else { return }
    let oldestFirst = services.sorted(by: LabeledService.isOlder)
    // Earlier owners are entered first, so that an older service cannot take their addresses.
    for service in oldestFirst {
      for address in service.ips
      where earlier[address] == service.name && refusal(of: address) == nil {
        owners[address] = service.name
      }
    }
    for service in oldestFirst { add(service) }
  }

  /// A slot for each address in the ranges. The VRID is the address's last byte if that is free, and otherwise the
  /// highest free one.
  private static func slots(in file: ClusterConfiguration) -> [IPAddress: Slot] {
    var free = Set(1...UInt8.max).subtracting(
      file.virtualRouters.flatMap { [$0.vrid.rawValue, $0.advertisedVRID.rawValue] })
    let addresses = file.labels?.addresses ?? []
    // All last bytes are reserved before any address gets a substitute.
    let preferredNumbers = addresses.map { free.remove($0.ip.lastByte) }
    var slots: [IPAddress: Slot] = [:]
    for (address, preferred) in zip(addresses, preferredNumbers) {
      guard let number = preferred ?? free.max(), let vrid = VRID(rawValue: number) else { continue }
      free.remove(number)
      slots[address.ip] = Slot(address: address, vrid: vrid)
    }
    return slots
  }

  // MARK: One service

  private mutating func add(_ service: LabeledService) {
    reportInvalidAddresses(of: service)
    for address in service.ips.sorted() {
      guard let slot = assign(address, of: service), !service.isOff else { continue }
      cluster.virtualRouters.append(router(slot, of: service))
    }
    let swarmTracker = ClusterConfiguration.Tracker.swarmOfLabels
    if service.origin != .container, cluster.tracker(named: swarmTracker.name) == nil {
      cluster.trackers.append(swarmTracker)
    }
    reportInvalidOptions(of: service)
  }

  private mutating func reportInvalidAddresses(of service: LabeledService) {
    if service.words.isEmpty { report("its label \(LabeledService.addressLabel) is empty", about: service) }
    for word in service.words where LabeledService.ip(in: word) == nil {
      report(
        "\(String(word).quoted) is refused: it is not an IP address", about: service,
        advice: "separate addresses with commas")
    }
  }

  private mutating func reportInvalidOptions(of service: LabeledService) {
    if let value = service.connections, !["keep", "ignore"].contains(value) {
      report(
        "\(LabeledService.connectionsLabel) is \(value.quoted), which has no effect", about: service,
        advice: "write 'keep'")
    }
    if let value = service.verify, ClusterConfiguration.OutsideCheck(label: value) == nil {
      report(
        "\(LabeledService.verifyLabel) is \(value.hidingPasswords.quoted), which has no effect", about: service,
        advice: "write a TCP port or a URL")
    }
  }

  /// Makes `service` the owner of `address`, and returns its slot. If the address is refused, reports why and returns
  /// nil.
  private mutating func assign(_ address: IPAddress, of service: LabeledService) -> Slot? {
    if let refusal = refusal(of: address) ?? conflict(over: address, for: service) {
      report("\(address) is refused: \(refusal.reason)", about: service, address: address, advice: refusal.advice)
      return nil
    }
    if let lacking = file.nodes.first(where: { $0.address(address.family) == nil }) {
      let text = "\(lacking.name) cannot hold \(address), because vipd knows no \(address.family.label) address of it"
      report(text, about: service, address: address, advice: Self.familyAdvice)
    }
    owners[address] = service.name
    return slots[address]
  }

  private static let familyAdvice =
    "give each manager the node label vipd.address=IPV4,IPV6, or list both addresses of each node under `nodes`"

  private func nodes(with family: IPFamily) -> [ClusterConfiguration.NodeEntry] {
    file.nodes.filter { $0.address(family) != nil }
  }

  /// Why no service may have `address`; nil if one may.
  ///
  /// Whether another host has the address shows only on the network: see
  /// ``VirtualRouterSettings/takesOnlyFreeAddresses``.
  private func refusal(of address: IPAddress) -> Refusal? {
    if let node = file.nodes.first(where: { $0.addresses.contains(address) }) {
      return Refusal(reason: "it is the address of node \(node.name)")
    }
    if let router = file.virtualRouters.first(where: { router in router.addresses.contains { $0.ip == address } }) {
      return Refusal(reason: "it belongs to the virtual router \(router.name)")
    }
    guard slots[address] != nil else {
      let ranges = (file.labels?.ranges ?? []).map(\.description).joined(separator: ", ")
      return Refusal(reason: "it is outside the range for labels", advice: "use one of \(ranges)")
    }
    if hostAddresses.contains(address), !isNamedAlone(address) {
      return Refusal(reason: "it is an address of this host", advice: "if keepalived has added it, disable keepalived")
    }
    guard nodes(with: address.family).isEmpty else { return nil }
    return Refusal(reason: "vipd knows no \(address.family.label) address of any node", advice: Self.familyAdvice)
  }

  /// Whether the admin has set aside exactly this address. A label that matches it is no typo, so it counts as much as
  /// a line in the cluster file.
  private func isNamedAlone(_ address: IPAddress) -> Bool {
    file.labels?.ranges.contains { $0.addresses.map(\.ip) == [address] } == true
  }

  /// A refusal if another service owns `address`.
  private func conflict(over address: IPAddress, for service: LabeledService) -> Refusal? {
    guard let owner = owners[address], owner != service.name else { return nil }
    return Refusal(
      reason: "service \(owner) has it",
      advice: "an address follows one service: remove one label, or make the two replicas of one service")
  }

  private func router(_ slot: Slot, of service: LabeledService) -> ClusterConfiguration.VirtualRouterEntry {
    let ip = slot.address.ip
    let name = name(for: ip)
    let addresses = ClusterConfiguration.withLinkLocalFirst([VirtualAddress(slot.address)], vrid: slot.vrid)
    // The last byte of the address selects the preferred node.
    let order = spread([Int(ip.lastByte)], over: nodes(with: ip.family))[0]
    var router = ClusterConfiguration.VirtualRouterEntry(
      name: name, vrid: slot.vrid, addresses: addresses, candidates: PriorityRules.candidates(order))
    router.configuredInterval = file.labels?.interval
    // Without a running container, a node stays out. An unhealthy container outweighs a Swarm without a quorum.
    router.trackers = [.init(tracker: router.containerTracker, weight: 0)]
    router.trackers.append(.init(tracker: router.healthTracker, weight: router.automaticWeight * 2))
    if service.origin != .container {
      let swarm = ClusterConfiguration.Tracker.swarmOfLabels.name
      router.trackers.append(.init(tracker: swarm, weight: router.automaticWeight, isAutomatic: true))
    }
    let check = service.verify.flatMap(ClusterConfiguration.OutsideCheck.init(label:))
    router.verify = check.map { ClusterConfiguration.VerifyOptions(check: $0) }
    router.settings.service = service.name
    router.settings.takesOnlyFreeAddresses = !isNamedAlone(ip)
    router.settings.keepsConnections = service.connections == "keep"
    return router
  }

  /// The name of an address's virtual router: `192.168.20.53`, or `fd00--53` because a name has no colons. If the file
  /// uses that name, a number is appended.
  private func name(for address: IPAddress) -> VirtualRouterName {
    let base = String(address.description.replacing(":", with: "-").drop { $0 == "-" })
    let names = (1...).lazy.map { attempt in valid(VirtualRouterName(attempt == 1 ? base : "\(base)_\(attempt)")) }
    return valid(names.first { name in file.virtualRouter(named: name) == nil })
  }

  private mutating func report(
    _ text: String, about service: LabeledService, address: IPAddress? = nil, advice: String? = nil
  ) {
    guard problems.count(where: { $0.subject == service.name }) < Self.maxProblemsPerService else { return }
    var problem = Problem.label(of: service.name, text, advice: advice)
    problem.address = address?.description
    problems.append(problem)
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  /// For a label's address: the tracker that is up while a container of the service runs on this host.
  public var containerTracker: TrackerName { valid(TrackerName("\(name).container")) }
  /// For a label's address: the tracker that is up while that container is healthy, or has no health check.
  public var healthTracker: TrackerName { valid(TrackerName("\(name).health")) }
}
