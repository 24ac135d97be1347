// The one format of all messages between vipd nodes. Channel.md is its reference.
//
//     mark (4 bytes), lane (1), reserved (1), length (2), cluster (4), sender (16), receiver (16), public key (32), run (8), time (8)
//     nonce (12)
//     encrypted: echo (24), records
//     tag (16)
//
// The tag authenticates all of it. An envelope to a node whose key the sender does not know has mark 0, and ends after the header.

import CLibssl
import NetworkTypes

/// An envelope whose header was read. Any host can have sent it, until ``open(with:)`` succeeds.
public struct Envelope: Sendable {
  public let header: Header
  /// That of the key with which it claims to be sealed; 0 if it has no content.
  public let mark: UInt32
  private let bytes: [UInt8]

  /// What every host on the way can read.
  public struct Header: Sendable, Hashable {
    public var lane: EnvelopeLane
    /// The digest of the cluster's name.
    public var cluster: UInt32
    /// The first addresses of both nodes in the cluster file.
    public var sender: IPAddress
    public var receiver: IPAddress
    public var publicKey: PublicKey
    public var stamp: Stamp

    public init(
      lane: EnvelopeLane, cluster: UInt32, from sender: IPAddress, to receiver: IPAddress, publicKey: PublicKey,
      stamp: Stamp
    ) {
      self.lane = lane
      self.cluster = cluster
      self.sender = sender
      self.receiver = receiver
      self.publicKey = publicKey
      self.stamp = stamp
    }
  }

  /// When an envelope was made, by its sender's clock.
  public struct Stamp: Sendable, Hashable {
    /// Random, and new at each start of vipd.
    public var run: UInt64
    /// In microseconds. Each envelope of a run has a higher number.
    public var time: UInt64

    public init(run: UInt64, time: UInt64) {
      self.run = run
      self.time = time
    }
  }

  /// The latest stamp that the sender has of the receiver. It proves that the envelope was made after that one.
  public struct Echo: Sendable, Hashable {
    public var stamp: Stamp
    /// How long the sender has had it.
    public var delay: Duration

    public init(_ stamp: Stamp, delay: Duration = .zero) {
      self.stamp = stamp
      self.delay = delay
    }
  }

  public struct Content: Sendable, Hashable {
    public var echo: Echo?
    public var records: [Record]

    public init(echo: Echo? = nil, _ records: [Record]) {
      self.echo = echo
      self.records = records
    }
  }

  private static let headerSize = 92
  fileprivate static let nonceSize = 12
  private static let echoSize = 24
  private static let tagSize = 16
  /// The bytes for records. The envelope then fits a UDP datagram on every IPv6 link. RFC 8200 §5
  public static let room = 1280 - 40 - 8 - leastSealedSize
}

// MARK: - Writing

extension Envelope.Header {
  /// An envelope without content, which only shows the sender's public key.
  public var introduction: [UInt8] { fields(mark: 0, size: Envelope.introductionSize).bytes }

  /// An envelope that only the receiver can open.
  ///
  /// The nonce is a keyed hash of all the rest. A counter would repeat itself in a virtual machine that is set back to a snapshot.
  public func seal(_ content: Envelope.Content, with key: EnvelopeKey) -> [UInt8] {
    let records = content.records.bytes
    var fields = fields(mark: key.mark, size: Envelope.leastSealedSize + records.count)
    fields.fixedBytes([UInt8](repeating: 0, count: Envelope.nonceSize))
    fields.number(content.echo?.stamp.run ?? 0)
    fields.number(content.echo?.stamp.time ?? 0)
    fields.number(UInt64(clamping: (content.echo?.delay ?? .zero).attoseconds / 1_000_000_000_000))
    fields.fixedBytes(records)
    fields.number(0 as UInt128)
    var bytes = fields.bytes
    bytes.replaceSubrange(Envelope.nonce, with: hmac(of: bytes, key: key.nonceKey).prefix(Envelope.nonceSize))
    let isDone = Envelope.transform(&bytes, isEncryption: true, key)
    precondition(isDone, "AES-256-GCM is always available")
    return bytes
  }

  private func fields(mark: UInt32, size: Int) -> FieldWriter {
    var fields = FieldWriter(capacity: size)
    fields.number(mark)
    fields.number(lane.rawValue)
    fields.flags()
    fields.number(UInt16(size))
    fields.number(cluster)
    fields.address(sender)
    fields.address(receiver)
    fields.fixedBytes(publicKey.bytes)
    fields.number(stamp.run)
    fields.number(stamp.time)
    return fields
  }
}

// MARK: - Reading

extension Envelope {
  fileprivate static let introductionSize = headerSize
  fileprivate static let nonce = headerSize..<headerSize + nonceSize
  fileprivate static let leastSealedSize = headerSize + nonceSize + echoSize + tagSize

  /// Nil unless the bytes start with a whole envelope. A network card may have appended more.
  public init?(_ received: [UInt8]) {
    var fields = FieldReader(received[...])
    do {
      mark = try fields.number()
      let lane = try FieldReader.valid(EnvelopeLane(rawValue: fields.number()))
      _ = try fields.flags()
      let size = Int(try fields.number(UInt16.self))
      header = try Header(
        lane: lane, cluster: fields.number(), from: fields.address(), to: fields.address(),
        publicKey: FieldReader.valid(PublicKey(bytes: fields.fixedBytes(32))),
        stamp: Stamp(run: fields.number(), time: fields.number()))
      guard size <= received.count, header.sender.isUnicast, header.sender.family == header.receiver.family else {
        return nil
      }
      bytes = size == received.count ? received : Array(received[..<size])
    } catch {
      return nil
    }
  }

  /// Nil unless it was sealed with this key, and has not been changed since.
  public func open(with key: EnvelopeKey) -> Content? {
    guard mark == key.mark, bytes.count >= Self.leastSealedSize else { return nil }
    var text = bytes
    guard Self.transform(&text, isEncryption: false, key) else { return nil }
    var fields = FieldReader(text[Self.nonce.upperBound..<text.count - Self.tagSize])
    guard let stamp = try? Stamp(run: fields.number(), time: fields.number()),
      let delay = try? fields.number(UInt64.self)
    else { return nil }
    let echo = stamp.run == 0 ? nil : Echo(stamp, delay: .microseconds(delay))
    return Content(echo: echo, [Record](reading: fields.remainder))
  }

  fileprivate static func transform(_ bytes: inout [UInt8], isEncryption: Bool, _ key: EnvelopeKey) -> Bool {
    let nonceBytes = Array(bytes[nonce])
    return vipd_aes_gcm(isEncryption, key.bytes, nonceBytes, &bytes, CInt(nonce.upperBound), CInt(bytes.count))
  }
}

/// Gives each envelope of a run another time.
public struct EnvelopeClock: Sendable {
  private var last: UInt64 = 0

  public init() {}

  /// Rounded up, so that the answer to an envelope never seems to be older than the envelope.
  public mutating func nextTime(at now: Instant) -> UInt64 {
    last = max(last + 1, UInt64(clamping: (now.sinceBoot.attoseconds + 999_999_999_999) / 1_000_000_000_000))
    return last
  }

  /// When this clock gave this time; nil if it has not yet.
  public func instant(of time: UInt64, at now: Instant) -> Instant? {
    time <= last ? min(now, Instant(sinceBoot: .microseconds(time))) : nil
  }
}
