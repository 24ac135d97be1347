// What one node knows about itself, and tells each member once a second and after each change.
//
// Advertisements get lost: a firewall drops them, VRRP's network fails, or a cluster file does not name their sender yet. And any
// host on the network can forge them. A hello travels in an envelope, so the receiver knows who sent it, and when.

import NetworkTypes

public struct Hello: Sendable, Hashable {
  /// Whether the receiver should answer immediately.
  public var isQuestion = false
  public var hearing = Hearing.members
  /// The carriers by which the sender has lately received something from the receiver, on the network of the first addresses.
  public var carriers: Set<EnvelopeCarrier> = []
  /// The sender's wall clock, in seconds since 1970. Only for people.
  public var clock: UInt32 = 0
  /// The digest of the receiver's status that the sender has; 0 if it has none.
  public var knownStatus: UInt64 = 0
  /// That of the interface with the sender's first address; nil in a tunnel.
  public var hardwareAddress: MACAddress?
  /// The source of the sender's advertisements over IPv6 multicast, which the cluster file does not have.
  public var linkLocal: IPAddress?
  /// At most ``mostNetworks``.
  public var networks: [Network]
  public var routers: [Router]

  public static let mostNetworks = 32

  public init(isQuestion: Bool = false, networks: [Network] = [], routers: [Router] = []) {
    self.isQuestion = isQuestion
    self.networks = networks
    self.routers = routers
  }

  /// A network on which the sender would have virtual addresses.
  public struct Network: Sendable, Hashable {
    /// ``AddressDigest`` of one of them.
    public var digest: AddressDigest
    /// Time since the sender received anything there.
    public var silence: Duration

    public init(digest: AddressDigest, silence: Duration) {
      self.digest = digest
      self.silence = silence
    }
  }

  /// The sender's state in one virtual router. The latest one replaces all earlier ones.
  public struct Router: Sendable, Hashable {
    public var vrid: VRID
    public var fitness: Fitness
    /// The priority that it has while all trackers are up.
    public var healthyPriority: Priority
    public var interval: AdvertisementInterval
    /// With priority 0, it is the holder only until another node takes over.
    public var isHolder = false
    public var handover = Handover.none
    /// Whether it holds the addresses, or has yielded them, without having started its units and programs.
    public var isProvisional = false
    /// Until a provisional takeover is final.
    public var provisionalRest = Duration.zero
    /// For the history: why a holder leaves.
    public var cause: String?
    /// Time since a holder last advertised.
    public var silence = Duration.zero
    /// Whether it has just removed the addresses, so that the holder should announce them again.
    public var hasYielded = false
    /// Whether the sender's cluster file has the receiver in this virtual router.
    public var namesReceiver = true
    /// Whether the receiver is Active, but its advertisements do not arrive.
    public var lacksAdvertisements = false
    /// Whether an admin wants the receiver to take over.
    public var isOffer = false
    /// Whether it advertises to the group. Over IPv6, its primary address is then a link-local one.
    public var isMulticast = false
    /// Whether it is Active, and a program that follows the addresses has not succeeded yet.
    public var isUnfinished = false
    /// Only the first ``mostAddresses`` are sent.
    public var addresses: [AddressDigest] = []

    static let mostAddresses = 128
    /// In bytes. A record must fit into an envelope beside the most networks.
    static let longestCause = 120

    public init(vrid: VRID, fitness: Fitness, healthyPriority: Priority, interval: AdvertisementInterval) {
      self.vrid = vrid
      self.fitness = fitness
      self.healthyPriority = healthyPriority
      self.interval = interval
    }
  }

  /// What arrives at the sender.
  public enum Hearing: UInt8, Sendable, Hashable {
    case members = 0
    /// No member answers its questions. Its interface may only count packets that are dropped later, or may not have been silent for long.
    case noMember = 1
    /// Nothing at all has arrived for seconds.
    case nothing = 2
  }

  /// What a holder asks of the receiver.
  public enum Handover: UInt8, Sendable, Hashable {
    case none = 0
    /// The receiver is its successor, and should take over now.
    case toReceiver = 1
    /// A router without vipd may be the best one, so VRRP's own preemption decides.
    case byVRRP = 2
    /// For the status: its file gives the receiver another priority, so a failback waits.
    case afterReload = 3
  }
}

/// Four bytes that stand for an address in hellos.
public struct AddressDigest: Sendable, Hashable {
  public var rawValue: UInt32

  init(rawValue: UInt32) { self.rawValue = rawValue }

  public init(_ address: IPAddress) {
    switch address {
    case .v4(let address): rawValue = address.rawValue
    // The last bits tell the addresses of a cluster apart.
    case .v6(let address):
      rawValue = stride(from: 0, to: 128, by: 32).reduce(0) {
        ($0 &* 0x9e37_79b1) ^ UInt32(truncatingIfNeeded: address.rawValue >> UInt128(96 - $1))
      }
    }
  }
}

/// A piece of a node's status, which may be longer than an envelope. The pieces together are a list of records.
public struct StatusPart: Sendable, Hashable {
  /// Of the whole status.
  public var digest: UInt64
  /// Counted from 0, and less than ``count``.
  public var index: UInt8
  public var count: UInt8
  public var bytes: [UInt8]

  /// Fits into an envelope beside a hello with the most networks.
  private static let size = 640
  /// A longer status loses its last records.
  private static let mostParts = 128

  public static func all(of status: [Record]) -> [StatusPart] {
    let bytes = Array(status.bytes.prefix(size * mostParts))
    let starts = Array(stride(from: 0, to: bytes.count, by: size))
    let whole: UInt64 = shortDigest(of: bytes)
    return starts.enumerated().map { index, start in
      StatusPart(
        digest: whole, index: UInt8(index), count: UInt8(starts.count), bytes: Array(bytes[start...].prefix(size)))
    }
  }
}

// MARK: - Writing

extension Hello {
  /// The records for each envelope: more than one if there are many virtual routers. Each is a valid hello, so losing one does not
  /// affect the others.
  ///
  /// - Parameter status: sent along with the hello.
  public func envelopes(with status: [StatusPart] = []) -> [[Record]] {
    let common = [record] + networks.prefix(Self.mostNetworks).map(\.record)
    let room = Envelope.room - common.reduce(0) { size, record in size + record.size }
    var envelopes = [common]
    var used = 0
    for record in routers.map(\.record) + status.map(\.record) {
      if used + record.size > room {
        envelopes.append(common)
        used = 0
      }
      envelopes[envelopes.count - 1].append(record)
      used += record.size
    }
    return envelopes
  }

  private var record: Record {
    Record(.hello) { fields in
      fields.flags(isQuestion, carriers.contains(.udp), carriers.contains(.ethernet), hardwareAddress != nil)
      fields.number(clock)
      fields.number(knownStatus)
      fields.fixedBytes((hardwareAddress ?? .broadcast).bytes)
      fields.address(linkLocal)
      fields.number(hearing.rawValue)
    }
  }
}

extension Hello.Network {
  fileprivate var record: Record {
    Record(.network) { fields in
      fields.number(digest.rawValue)
      fields.milliseconds(silence)
    }
  }
}

extension Hello.Router {
  fileprivate var record: Record {
    Record(.router) { fields in
      fields.number(vrid.rawValue)
      fields.flags(
        isHolder, namesReceiver, lacksAdvertisements, fitness.isEligible, hasYielded, isMulticast, isOffer, isUnfinished
      )
      for byte in [
        fitness.priority, healthyPriority.rawValue, fitness.loss, fitness.failback.rawValue, handover.rawValue,
      ] {
        fields.number(byte)
      }
      fields.number(UInt16(interval.centiseconds))
      fields.milliseconds(silence)
      fields.number(UInt8(min(addresses.count, Self.mostAddresses)))
      for address in addresses.prefix(Self.mostAddresses) { fields.number(address.rawValue) }
      fields.countedBytes(Array((cause ?? "").utf8.prefix(Self.longestCause)))
      fields.flags(isProvisional)
      fields.milliseconds(provisionalRest)
    }
  }
}

extension StatusPart {
  fileprivate var record: Record {
    Record(.statusPart) { fields in
      fields.number(digest)
      fields.number(index)
      fields.number(count)
      fields.countedBytes(bytes)
    }
  }
}

// MARK: - Reading

extension Hello {
  /// Nil if the records of an envelope have no hello. Those that are not valid are skipped.
  public init?(_ records: [Record]) {
    guard let hello = records.first(where: { $0.kind == .hello })?.read(Hello.init(fields:)) else { return nil }
    self = hello
    networks = Array(records.all(.network, Network.init(fields:)).prefix(Self.mostNetworks))
    routers = records.all(.router, Router.init(fields:))
  }

  private init(fields: inout FieldReader) throws {
    let flags = try fields.flags()
    self.init(isQuestion: flags[0])
    if flags[1] { carriers.insert(.udp) }
    if flags[2] { carriers.insert(.ethernet) }
    clock = try fields.number()
    knownStatus = try fields.number()
    let hardware = try MACAddress(bytes: fields.fixedBytes(6))
    hardwareAddress = flags[3] ? hardware : nil
    let source = try fields.address()
    linkLocal = source.isLinkLocal ? source : nil
    hearing = try Hearing(rawValue: fields.number()) ?? .members
  }
}

extension Hello.Network {
  fileprivate init(fields: inout FieldReader) throws {
    try self.init(digest: AddressDigest(rawValue: fields.number()), silence: fields.milliseconds())
  }
}

extension Hello.Router {
  fileprivate init(fields: inout FieldReader) throws {
    let vrid = try FieldReader.valid(VRID(rawValue: fields.number()))
    let flags = try fields.flags()
    let priority = try fields.number(UInt8.self)
    let healthy = try FieldReader.valid(Priority(rawValue: fields.number()))
    // A later version may have more cases.
    let fitness = try Fitness(
      priority: priority, loss: fields.number(), failback: Fitness.Failback(rawValue: fields.number()) ?? .never,
      isEligible: flags[3])
    let handover = try Hello.Handover(rawValue: fields.number()) ?? .none
    let interval = try FieldReader.valid(AdvertisementInterval(centiseconds: Int(fields.number(UInt16.self))))
    self.init(vrid: vrid, fitness: fitness, healthyPriority: healthy, interval: interval)
    self.handover = handover
    (isHolder, namesReceiver, lacksAdvertisements) = (flags[0], flags[1], flags[2])
    (hasYielded, isMulticast, isOffer, isUnfinished) = (flags[4], flags[5], flags[6], flags[7])
    silence = try fields.milliseconds()
    let count = try fields.number(UInt8.self)
    addresses = Array(
      try (0..<count).map { _ in AddressDigest(rawValue: try fields.number()) }.prefix(Self.mostAddresses))
    cause = try fields.optionalText()
    isProvisional = (try? fields.flags()[0]) ?? false
    provisionalRest = (try? fields.milliseconds()) ?? .zero
  }
}

extension StatusPart {
  /// The valid ones among the records of an envelope.
  public static func all(in records: [Record]) -> [StatusPart] {
    let parts = records.all(.statusPart) { fields in
      try StatusPart(
        digest: fields.number(), index: fields.number(), count: fields.number(), bytes: fields.countedBytes())
    }
    return parts.filter { part in part.index < part.count }
  }
}
