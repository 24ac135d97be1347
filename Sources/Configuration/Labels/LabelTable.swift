// Turns the labels of a Swarm's services into virtual routers, one for each address, or says why it does not. Pure.
//
// Every manager gets the same list of services, and so makes the same table. An address decides its VRID, and its label its preferred node. So
// no service changes those of another one.

import NetworkTypes
import ProblemTypes
import TextOutput
import VRRP

public struct LabelTable: Sendable {
  /// The file's virtual routers, and then those of the labels.
  public private(set) var cluster: ClusterConfiguration
  /// Each names its service.
  public private(set) var problems: [Problem] = []
  /// The service that has each address.
  public private(set) var owners: [IPAddress: String] = [:]

  private let file: ClusterConfiguration
  private let hostAddresses: Set<IPAddress>
  private let slots: [IPAddress: Slot]

  private struct Slot {
    var address: InterfaceAddress
    var vrid: VRID
  }

  /// - Parameters:
  ///   - file: virtual routers of an earlier table are replaced.
  ///   - earlier: the ``owners`` of the last table. They keep their addresses; otherwise the oldest service gets one.
  ///   - hostAddresses: those of this host that vipd has not added.
  public init(
    _ file: ClusterConfiguration, services: [LabeledService], earlier: [IPAddress: String] = [:],
    hostAddresses: Set<IPAddress> = []
  ) {
    cluster = file
    cluster.virtualRouters.removeAll { $0.service != nil }
    (self.file, self.hostAddresses, slots) = (cluster, hostAddresses, Self.slots(in: cluster))
    guard file.labels != nil else { return }
    let oldestFirst = services.sorted { ($0.created, $0.name) < ($1.created, $1.name) }
    for service in oldestFirst {
      for address in service.words.compactMap(Self.address)
      where earlier[address] == service.name && refusal(of: address) == nil {
        owners[address] = service.name
      }
    }
    for service in oldestFirst { add(service) }
  }

  /// The VRID is the address's last byte if that is free, and otherwise the highest free one.
  private static func slots(in file: ClusterConfiguration) -> [IPAddress: Slot] {
    var free = Set(1...UInt8.max).subtracting(
      file.virtualRouters.flatMap { [$0.vrid.rawValue, $0.advertisedVRID.rawValue] })
    let addresses = file.labels?.addresses ?? []
    let usual = addresses.map { free.remove($0.address.lastByte) }
    var slots: [IPAddress: Slot] = [:]
    for (address, number) in zip(addresses, usual) {
      let vrid = (number ?? free.max().flatMap { free.remove($0) }).flatMap { VRID(rawValue: $0) }
      slots[address.address] = vrid.map { Slot(address: address, vrid: $0) }
    }
    return slots
  }

  /// The range has the prefix length, so one in the label does not count.
  private static func address(_ word: Substring) -> IPAddress? { IPAddress(word) ?? InterfaceAddress(word)?.address }

  // MARK: One service

  private mutating func add(_ service: LabeledService) {
    if service.words.isEmpty { note("its label \(LabeledService.addressLabel) is empty", about: service) }
    for word in service.words where Self.address(word) == nil {
      note(
        "\(String(word).quoted) is refused: it is not an IP address", about: service,
        advice: "put commas between addresses")
    }
    // Refused addresses have their turns too, so that those of the others do not depend on another service.
    let addresses = Set(service.words.compactMap(Self.address)).sorted()
    for family in IPFamily.allCases {
      let (own, nodes) = (addresses.filter { $0.family == family }, nodes(with: family))
      let orders = spread(turns(for: own.map { Int($0.lastByte) }, among: nodes.count), over: nodes)
      for (address, order) in zip(own, orders) {
        guard let slot = admit(address, of: service), !service.isOff else { continue }
        cluster.virtualRouters.append(router(slot, of: service, on: order))
      }
    }
    if let value = service.connections, !["keep", "ignore"].contains(value) {
      note(
        "\(LabeledService.connectionsLabel) is \(value.quoted), which has no effect", about: service,
        advice: "write 'keep'")
    }
    if !service.workers.isEmpty {
      note(
        "its containers on workers get no address: \(service.workers.joined(separator: ", "))",
        about: service,
        advice: "give it the constraint node.role==manager")
    }
  }

  private mutating func admit(_ address: IPAddress, of service: LabeledService) -> Slot? {
    if let (reason, advice) = refusal(of: address) ?? rival(for: address, of: service) {
      note("\(address) is refused: \(reason)", about: service, address: address, advice: advice)
      return nil
    }
    if let lacking = file.nodes.first(where: { !$0.isWitness && $0.address(address.family) == nil }) {
      let text = "\(lacking.name) cannot hold \(address), because vipd knows no \(address.family.label) address of it"
      note(text, about: service, address: address, advice: Self.familyAdvice)
    }
    owners[address] = service.name
    return slots[address]
  }

  private static let familyAdvice =
    "give each manager the node label vipd.address=IPV4,IPV6, or each node of the cluster file both addresses"

  private func nodes(with family: IPFamily) -> [ClusterConfiguration.Node] {
    file.nodes.filter { !$0.isWitness && $0.address(family) != nil }
  }

  /// Whether another host has it shows only on the network: see ``VirtualRouterSettings/takesOnlyFreeAddresses``.
  private func refusal(of address: IPAddress) -> (reason: String, advice: String?)? {
    if let node = file.nodes.first(where: { $0.addresses.contains(address) }) {
      return ("it is the address of node \(node.name)", nil)
    }
    if let router = file.virtualRouters.first(where: { $0.addresses.contains { $0.address.address == address } }) {
      return ("it belongs to the virtual router \(router.name)", nil)
    }
    guard slots[address] != nil else {
      let ranges = (file.labels?.ranges ?? []).map(\.description).joined(separator: ", ")
      return ("it is outside the range for labels", "use one of \(ranges)")
    }
    if hostAddresses.contains(address) { return ("it is an address of this host", nil) }
    guard nodes(with: address.family).isEmpty else { return nil }
    return ("vipd knows no \(address.family.label) address of any node", Self.familyAdvice)
  }

  private func rival(for address: IPAddress, of service: LabeledService) -> (reason: String, advice: String?)? {
    owners[address].flatMap { owner in
      owner == service.name ? nil : ("service \(owner) has it", "remove it from one of the two labels")
    }
  }

  private func router(
    _ slot: Slot, of service: LabeledService, on nodes: [ClusterConfiguration.Node]
  )
    -> ClusterConfiguration.VirtualRouter
  {
    let name = name(for: slot, of: service)
    let addresses = ClusterConfiguration.withLinkLocalFirst([VirtualAddress(slot.address)], vrid: slot.vrid)
    var router = ClusterConfiguration.VirtualRouter(
      name: name, vrid: slot.vrid, addresses: addresses, members: PriorityRules.members(nodes))
    router.chosenInterval = file.labels?.interval
    router.trackers = [.init(tracker: valid(TrackerName("\(name).container")), weight: 0)]
    router.settings.service = service.name
    router.settings.takesOnlyFreeAddresses = true
    router.settings.keepsConnections = service.connections == "keep"
    return router
  }

  /// `dns.53`, with the VRID. The history has this name, so it must not pass to another address.
  private func name(for slot: Slot, of service: LabeledService) -> VirtualRouterName {
    let base = VirtualRouterName(String(service.name.prefix(44)))?.rawValue ?? "service"
    let names = (1...).lazy.map { attempt in
      valid(VirtualRouterName("\(base).\(slot.vrid)" + (attempt == 1 ? "" : "-\(attempt)")))
    }
    return valid(names.first { name in file.virtualRouter(named: name) == nil })
  }

  private mutating func note(
    _ text: String, about service: LabeledService, address: IPAddress? = nil, advice: String? = nil
  ) {
    // One label must not fill the status.
    guard problems.count(where: { $0.subject == service.name }) < 4 else { return }
    problems.append(
      Problem(
        .label, address: address?.description, subject: service.name, "service \(service.name): \(text)", advice: advice
      ))
  }
}

extension LabeledService {
  fileprivate var words: [Substring] { addresses.split { $0 == "," || $0.isWhitespace } }
}
