// The message between the vipd of two nodes: what one knows about itself, signed for the other.
//
// Advertisements get lost: a firewall drops them, VRRP's network fails, or a cluster file does not name their sender yet. And any
// host on the network can forge them. So vipd also sends hellos, on every network of the cluster, in Ethernet frames of their own
// type: neither firewalls nor addresses nor routes concern them.

import NetworkTypes

public struct Hello: Sendable, Hashable {
  /// The addresses of both nodes on VRRP's own network.
  public var sender: IPAddress
  public var receiver: IPAddress
  /// The sender's clock: microseconds since an arbitrary time.
  public var time: UInt64
  /// The latest `time` that the sender has received from the receiver; 0 if there was none.
  public var echo: UInt64
  /// With what the receiver signs its hellos to the sender. Only on VRRP's own network, in a frame to the receiver alone.
  public var secret: Secret?
  /// Whether the receiver should answer immediately.
  public var isQuestion: Bool
  /// Whether the sender has had neither a problem nor a change for 5 s.
  public var isSteady: Bool
  /// Time until the sender's next hello, at most.
  public var interval: Duration
  /// The source of the sender's advertisements over IPv6 multicast, which the cluster file does not have.
  public var linkLocal: IPAddress?
  public var networks: [Network]
  public var routers: [Router]
  /// A hello with a ballot says nothing else.
  public var ballot: RouterBallot?

  public init(
    from sender: IPAddress, to receiver: IPAddress, time: UInt64, echo: UInt64 = 0, secret: Secret? = nil,
    isQuestion: Bool = false, isSteady: Bool = false, interval: Duration = .seconds(1), linkLocal: IPAddress? = nil,
    networks: [Network] = [],
    routers: [Router] = []
  ) {
    self.sender = sender
    self.receiver = receiver
    self.time = time
    self.echo = echo
    self.secret = secret
    self.isQuestion = isQuestion
    self.isSteady = isSteady
    self.interval = interval
    self.linkLocal = linkLocal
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

  /// The sender's state in one virtual router.
  public struct Router: Sendable, Hashable {
    public var vrid: VRID
    public var role: MemberRole
    /// The priority that it has while all trackers are up.
    public var healthyPriority: Priority
    public var interval: AdvertisementInterval
    /// Time since it last advertised.
    public var silence: Duration
    /// Whether the sender's cluster file has the receiver in this virtual router.
    public var namesReceiver: Bool
    /// Whether the receiver is Active, but its advertisements do not arrive.
    public var lacksAdvertisements: Bool
    /// Whether it asks the receiver if it may take over.
    public var isRequest: Bool
    /// Whether it lets the receiver take over.
    public var isConsent: Bool
    /// Whether an admin wants the receiver to take over.
    public var isOffer: Bool
    /// Whether it advertises to the group. Over IPv6, its primary address is then a link-local one.
    public var isMulticast: Bool
    /// Whether it is Active, and a program that follows the addresses has not succeeded yet.
    public var isUnfinished: Bool
    public var addresses: [AddressDigest]

    public init(
      vrid: VRID, role: MemberRole, healthyPriority: Priority, interval: AdvertisementInterval, silence: Duration,
      namesReceiver: Bool = true, lacksAdvertisements: Bool = false, isRequest: Bool = false, isConsent: Bool = false,
      isOffer: Bool = false, isMulticast: Bool = false, isUnfinished: Bool = false, addresses: [AddressDigest] = []
    ) {
      self.namesReceiver = namesReceiver
      self.lacksAdvertisements = lacksAdvertisements
      self.vrid = vrid
      self.role = role
      self.healthyPriority = healthyPriority
      self.interval = interval
      self.silence = silence
      self.isRequest = isRequest
      self.isConsent = isConsent
      self.isOffer = isOffer
      self.isUnfinished = isUnfinished
      self.isMulticast = isMulticast
      self.addresses = addresses
    }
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

// MARK: - Writing

extension Hello {
  /// Local Experimental EtherType 1. IEEE 802-2014 §9.2.3
  public static let etherType: UInt16 = 0x88b5
  /// "vip", and the format's version.
  static let format: [UInt8] = [0x76, 0x69, 0x70, 1]
  /// Ethernet's header, the format, and the signature.
  fileprivate static let headerLength = 34
  /// Fits into a frame on every Ethernet.
  private static let longestMessage = 1400

  /// The frames for this hello: more than one if there are many virtual routers.
  ///
  /// - Parameter secret: what the receiver gave to the sender. Default: the hello is not signed, and only its question counts.
  public func frames(
    signedWith secret: Secret?, from hardwareSource: MACAddress, to hardwareDestination: MACAddress
  ) -> [[UInt8]] {
    var frames: [[UInt8]] = []
    var rest = routers[...]
    repeat {
      let message = message(takingFrom: &rest)
      var frame: [UInt8] = []
      frame.reserveCapacity(Self.headerLength + message.count)
      frame += hardwareDestination.bytes
      frame += hardwareSource.bytes
      frame.append(bigEndian: Self.etherType)
      frame += Self.format
      frame += secret?.code(for: message) ?? Secret.none
      frame += message
      frames.append(frame)
    } while !rest.isEmpty
    return frames
  }

  /// What is signed, with the virtual routers that fit into one frame: at least one.
  private func message(takingFrom routers: inout ArraySlice<Router>) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(160)
    bytes.append(bigEndian: sender.mapped)
    bytes.append(bigEndian: receiver.mapped)
    bytes.append(bigEndian: linkLocal?.mapped ?? 0)
    bytes.append(bigEndian: time)
    bytes.append(bigEndian: echo)
    bytes += secret?.bytes ?? Secret.none
    bytes.append(bigEndian: centiseconds(interval))
    let flags: UInt8 = (isQuestion ? 1 : 0) | (ballot == nil ? 0 : 2) | (isSteady ? 4 : 0)
    bytes += [flags, UInt8(networks.count), 0]
    let routerCount = bytes.count - 1
    for network in networks {
      bytes.append(bigEndian: network.digest.rawValue)
      bytes.append(bigEndian: centiseconds(network.silence))
    }
    while let router = routers.first, bytes[routerCount] == 0 || bytes.count + router.length <= Self.longestMessage {
      routers.removeFirst().write(to: &bytes)
      bytes[routerCount] += 1
    }
    ballot?.write(to: &bytes)
    return bytes
  }
}

extension Hello.Router {
  private static let fixedLength = 9
  fileprivate var length: Int { Self.fixedLength + 4 * addresses.count }

  fileprivate func write(to bytes: inout [UInt8]) {
    let (state, priority): (UInt8, UInt8) =
      switch role {
      case .backup(let priority): (0, priority.rawValue)
      case .active(let priority): (1, priority.fieldValue)
      }
    let flags =
      state | (namesReceiver ? 2 : 0) | (lacksAdvertisements ? 4 : 0) | (isRequest ? 8 : 0) | (isConsent ? 16 : 0)
      | (isMulticast ? 32 : 0) | (isOffer ? 64 : 0)
    bytes += [vrid.rawValue, isUnfinished ? flags | 128 : flags, priority, healthyPriority.rawValue]
    bytes.append(bigEndian: UInt16(interval.centiseconds))
    bytes.append(bigEndian: centiseconds(silence))
    bytes.append(UInt8(clamping: addresses.count))
    for address in addresses.prefix(255) { bytes.append(bigEndian: address.rawValue) }
  }
}

private func centiseconds(_ duration: Duration) -> UInt16 {
  UInt16(clamping: duration.attoseconds / 10_000_000_000_000_000)
}

extension [UInt8] {
  mutating func append(bigEndian number: some FixedWidthInteger) {
    Swift.withUnsafeBytes(of: number.bigEndian) { append(contentsOf: $0) }
  }
}

// MARK: - Reading

/// A hello whose signature was not checked yet: any host can have sent it.
public struct SealedHello: Sendable {
  /// What the frame says.
  public let hello: Hello
  private let frame: [UInt8]

  /// Reads a whole Ethernet frame; nil if it is not a hello.
  public init?(_ frame: [UInt8]) {
    var rest = Reader(bytes: frame, position: 12)
    guard rest.takeNumber(2) == UInt64(Hello.etherType), rest.take(4)?.elementsEqual(Hello.format) == true,
      rest.take(16) != nil, let hello = Hello(&rest)
    else { return nil }
    self.hello = hello
    self.frame = frame
  }

  public func isSigned(with secret: Secret) -> Bool {
    secret.isRight(frame[..<Hello.headerLength].suffix(16), for: Array(frame[Hello.headerLength...]))
  }
}

extension Hello {
  fileprivate init?(_ rest: inout Reader) {
    guard let sender = rest.takeAddress(), let receiver = rest.takeAddress(), sender.isUnicast, receiver.isUnicast,
      let linkLocal = rest.takeAddress(), let time = rest.takeNumber(8), let echo = rest.takeNumber(8),
      let secret = rest.take(16), let interval = rest.takeNumber(2), let flags = rest.takeNumber(1),
      let networkCount = rest.takeNumber(1),
      let routerCount = rest.takeNumber(1)
    else { return nil }
    self.init(
      from: sender, to: receiver, time: time, echo: echo, secret: Secret(bytes: Array(secret)),
      isQuestion: flags & 1 != 0, isSteady: flags & 4 != 0, interval: .milliseconds(10 * Int(interval)),
      linkLocal: linkLocal.isLinkLocal ? linkLocal : nil)
    for _ in 0..<networkCount {
      guard let digest = rest.takeNumber(4), let silence = rest.takeNumber(2) else { return nil }
      networks.append(
        Network(digest: AddressDigest(rawValue: UInt32(digest)), silence: .milliseconds(10 * Int(silence))))
    }
    routers.reserveCapacity(Int(routerCount))
    for _ in 0..<routerCount {
      guard let router = Router(&rest) else { return nil }
      routers.append(router)
    }
    if flags & 2 != 0 {
      guard let ballot = RouterBallot(&rest) else { return nil }
      self.ballot = ballot
    }
    guard rest.isEmpty else { return nil }
  }
}

extension Hello.Router {
  fileprivate init?(_ rest: inout Reader) {
    guard let vrid = rest.takeNumber(1).flatMap({ VRID(rawValue: UInt8($0)) }), let flags = rest.takeNumber(1),
      let priority = rest.takeNumber(1), let healthy = rest.takeNumber(1).flatMap({ Priority(rawValue: UInt8($0)) }),
      let interval = rest.takeNumber(2).flatMap({ AdvertisementInterval(centiseconds: Int($0)) }),
      let silence = rest.takeNumber(2), let count = rest.takeNumber(1)
    else { return nil }
    let role: MemberRole
    if flags & 1 != 0 {
      role = .active(AdvertisedPriority(fieldValue: UInt8(priority)))
    } else {
      guard let priority = Priority(rawValue: UInt8(priority)) else { return nil }
      role = .backup(priority)
    }
    self.init(
      vrid: vrid, role: role, healthyPriority: healthy, interval: interval, silence: .milliseconds(10 * Int(silence)),
      namesReceiver: flags & 2 != 0, lacksAdvertisements: flags & 4 != 0, isRequest: flags & 8 != 0,
      isConsent: flags & 16 != 0, isOffer: flags & 64 != 0, isMulticast: flags & 32 != 0, isUnfinished: flags & 128 != 0
    )
    addresses.reserveCapacity(Int(count))
    for _ in 0..<count {
      guard let digest = rest.takeNumber(4) else { return nil }
      addresses.append(AddressDigest(rawValue: UInt32(digest)))
    }
  }
}

/// Each function returns nil if too few bytes are left.
struct Reader {
  let bytes: [UInt8]
  var position: Int

  var isEmpty: Bool { position == bytes.count }

  mutating func take(_ count: Int) -> ArraySlice<UInt8>? { advance(count).map { bytes[$0] } }

  mutating func takeNumber(_ count: Int) -> UInt64? { advance(count)?.reduce(0) { $0 << 8 | UInt64(bytes[$1]) } }

  mutating func takeAddress() -> IPAddress? {
    guard let high = takeNumber(8), let low = takeNumber(8) else { return nil }
    return high == 0 && low >> 32 == 0xffff
      ? .v4(IPv4Address(rawValue: UInt32(truncatingIfNeeded: low)))
      : .v6(IPv6Address(rawValue: UInt128(high) << 64 | UInt128(low)))
  }

  private mutating func advance(_ count: Int) -> Range<Int>? {
    guard position + count <= bytes.count else { return nil }
    position += count
    return position - count..<position
  }
}

extension IPAddress {
  /// An IPv4 address as an IPv4-mapped one. RFC 4291 §2.5.5.2
  var mapped: UInt128 {
    switch self {
    case .v4(let address): 0xffff << 32 | UInt128(address.rawValue)
    case .v6(let address): address.rawValue
    }
  }
}
