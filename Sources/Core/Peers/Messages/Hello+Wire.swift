// Converts hellos to and from the types of peers.proto. Unknown enum values, as a newer version may send, are replaced
// with a default.

import NetworkTypes
import RouterTypes
import TextOutput
import VRRP

extension Hello {
  init(_ wire: WireHello, routers: [WireRouter]) {
    self.init(
      requestsReply: wire.requestsReply,
      networks: wire.networks.prefix(Self.maxNetworks).map { AddressDigest(rawValue: $0.digest) },
      routers: routers.compactMap(RouterReport.init))
    hearing = Hearing(wire: wire.hearing) ?? .members
    if wire.receivesUdp { transports.insert(.udp) }
    if wire.receivesEthernet { transports.insert(.ethernet) }
    clock = wire.wallClock
    knownStatus = wire.knownStatus
    hardwareAddress = MACAddress(bytes: Array(wire.hardwareAddress))
    if let address = IPAddress(wire: wire.linkLocal), address.isLinkLocal { linkLocal = address }
    signingKey = wire.signingKey == 0 ? nil : UInt8(exactly: wire.signingKey)
    lacksKey = wire.lacksKey
  }

  /// The hello on the wire, without the routers, which may need several envelopes.
  var wire: WireHello {
    var wire = WireHello()
    wire.requestsReply = requestsReply
    wire.hearing = WireHello.Hearing(rawValue: Int(hearing.rawValue)) ?? .members
    wire.receivesUdp = transports.contains(.udp)
    wire.receivesEthernet = transports.contains(.ethernet)
    wire.wallClock = clock
    wire.knownStatus = knownStatus
    if let hardwareAddress { wire.hardwareAddress = hardwareAddress.bytes.wire }
    if let linkLocal { wire.linkLocal = linkLocal.wire }
    wire.networks = networks.prefix(Self.maxNetworks).map { network in
      WireHello.Network.with { $0.digest = network.rawValue }
    }
    wire.signingKey = UInt32(signingKey ?? 0)
    wire.lacksKey = lacksKey
    return wire
  }
}

extension Hello.RouterReport {
  /// With these limits, one router's report fits into an envelope even if the hello has ``Hello/maxNetworks`` networks.
  public static let maxAddresses: Int = 112
  private static let maxCauseBytes = 120
  private static let maxStandbys = 12
  /// Caps a received role age at about 35 years, so that an arbitrary value cannot overflow time calculations.
  private static let maxRoleMilliseconds: UInt64 = 1 << 40

  fileprivate init?(_ wire: WireRouter) {
    guard let vrid = UInt8(exactly: wire.vrid).flatMap(VRID.init(rawValue:)),
      let priority = UInt8(exactly: wire.priority),
      let healthyPriority = UInt8(exactly: wire.healthyPriority).flatMap(Priority.init(rawValue:)),
      let interval = AdvertisementInterval(centiseconds: Int(wire.intervalCentiseconds))
    else { return nil }
    var fitness = Fitness(
      priority: priority, penalty: UInt8(clamping: wire.penalty),
      failback: Fitness.Failback(wire: wire.failback) ?? .never, isEligible: wire.isEligible)
    fitness.isHealthy = !wire.isUnhealthy
    fitness.standing = Fitness.Standing(wire: wire.standing) ?? .ordinary
    self.init(vrid: vrid, fitness: fitness, healthyPriority: healthyPriority, interval: interval)
    isHolder = wire.isHolder
    request = Hello.Request(wire: wire.request) ?? .none
    silence = .milliseconds(wire.silenceMilliseconds)
    addresses = wire.addresses.prefix(Self.maxAddresses).map(AddressDigest.init(rawValue:))
    cause = Self.shortened(printable(wire.cause)).nonEmpty
    namesReceiver = wire.namesReceiver  // Whether the sender's file lists the receiver in this virtual router.
    lacksAdvertisements = wire.lacksAdvertisements
    hasYielded = wire.justYielded
    isMulticast = wire.isMulticast
    isPinRequest = wire.isPinRequest
    isUnfinished = wire.hooksAreUnfinished
    isReady = wire.isReady
    isInstalling = wire.isInstalling
    isUDPRefused = wire.isUdpRefused
    lacksFamily = wire.lacksFamily
    quorumDoubt = wire.quorumDoubt
    if wire.hasRawPenalty { rawPenalty = wire.rawPenalty }
    if wire.hasPolledTrackers {
      toleratedFailures = ToleratedFailures(trackersDigest: wire.polledTrackers, mask: wire.toleratedFailures)
    }
    roleAge = .milliseconds(min(wire.roleMilliseconds, Self.maxRoleMilliseconds))
    recheckRequest = wire.recheckRequest
    recheckResponse = wire.recheckResponse
    if wire.hasSuccessor { succession.next = AddressDigest(rawValue: wire.successor) }
    for (standby, obstacle) in zip(wire.standbys, wire.obstacles).prefix(Self.maxStandbys) {
      succession.obstacles[AddressDigest(rawValue: standby)] = HandoverObstacle(wire: obstacle) ?? .priority
    }
  }

  var wire: WireRouter {
    var wire = WireRouter()
    wire.vrid = UInt32(vrid.rawValue)
    wire.priority = UInt32(fitness.priority)
    wire.healthyPriority = UInt32(healthyPriority.rawValue)
    wire.penalty = UInt32(fitness.penalty)
    wire.failback = WireRouter.Failback(rawValue: Int(fitness.failback.rawValue)) ?? .never
    wire.isEligible = fitness.isEligible
    wire.standing = WireRouter.Standing(rawValue: Int(fitness.standing.rawValue)) ?? .unreported
    wire.intervalCentiseconds = UInt32(interval.centiseconds)
    wire.isHolder = isHolder
    wire.request = WireRouter.Request(rawValue: Int(request.rawValue)) ?? .none
    wire.silenceMilliseconds = silence.wireMilliseconds
    wire.addresses = addresses.prefix(Self.maxAddresses).map(\.rawValue)
    wire.cause = Self.shortened(cause ?? "")
    wire.namesReceiver = namesReceiver
    wire.lacksAdvertisements = lacksAdvertisements
    wire.justYielded = hasYielded
    wire.isMulticast = isMulticast
    wire.isPinRequest = isPinRequest
    wire.hooksAreUnfinished = isUnfinished
    wire.isUnhealthy = !fitness.isHealthy
    wire.isReady = isReady
    wire.isInstalling = isInstalling
    wire.isUdpRefused = isUDPRefused
    wire.lacksFamily = lacksFamily
    wire.quorumDoubt = quorumDoubt
    if let rawPenalty { wire.rawPenalty = rawPenalty }
    if let toleratedFailures {
      wire.polledTrackers = toleratedFailures.trackersDigest
      wire.toleratedFailures = toleratedFailures.mask
    }
    wire.roleMilliseconds = UInt64(max(0, roleAge / .milliseconds(1)).rounded())
    wire.recheckRequest = recheckRequest
    wire.recheckResponse = recheckResponse
    if let next = succession.next { wire.successor = next.rawValue }
    // If there are too many standbys, those that only have a lower priority are left out first, as least informative.
    // The pairs sort by the obstacle's number, descending, and `priority` has the number 0.
    let obstacles = succession.obstacles.map { standby, obstacle in (obstacle.rawValue, standby.rawValue) }
    for (obstacle, standby) in obstacles.sorted(by: >).prefix(Self.maxStandbys) {
      wire.standbys.append(standby)
      wire.obstacles.append(WireRouter.Obstacle(rawValue: Int(obstacle)) ?? .priority)
    }
    return wire
  }

  private static func shortened(_ cause: String) -> String {
    guard cause.utf8.count > maxCauseBytes else { return cause }
    let ellipsis = "…"
    var text = cause
    while text.utf8.count + ellipsis.utf8.count > maxCauseBytes { text.unicodeScalars.removeLast() }
    return text + ellipsis
  }
}

extension RawRepresentable<UInt8> {
  /// Converts a generated protobuf enum value to the case with the same raw value; nil if there is none.
  fileprivate init?(wire: some RawRepresentable<Int>) {
    guard let number = UInt8(exactly: wire.rawValue) else { return nil }
    self.init(rawValue: number)
  }
}
