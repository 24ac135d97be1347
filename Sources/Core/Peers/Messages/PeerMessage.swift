// The content of an envelope that carries a hello.
//
// The types that protobuf generates (`Wire…`) allow any value in any field. So they are converted at once into vipd's
// own types, which allow only valid values. Invalid parts of a message are skipped.

import SwiftProtobuf

/// A decoded message of a member: a hello, perhaps with parts of a status.
public struct PeerMessage: Sendable, Hashable {
  public let stamp: Stamp
  public let echo: Echo?
  public let hello: Hello
  public let statusParts: [StatusPart]

  /// When a message was made, by its sender's clock.
  public struct Stamp: Sendable, Hashable {
    /// A random number that is new at each start of vipd.
    public var incarnation: UInt64
    /// The time since boot. Each message of an incarnation has a higher number.
    public var microseconds: UInt64

    public init(incarnation: UInt64, microseconds: UInt64) {
      self.incarnation = incarnation
      self.microseconds = microseconds
    }
  }

  /// The latest stamp that the sender got from the receiver. Echoing it proves that this message is newer than that
  /// stamp.
  public struct Echo: Sendable, Hashable {
    public var stamp: Stamp
    /// How long the sender has had the stamp.
    public var delay: Duration

    public init(_ stamp: Stamp, delay: Duration = .zero) {
      self.stamp = stamp
      self.delay = delay
    }
  }

  /// Decodes a message; nil if the bytes are malformed, or contain no hello.
  public init?(decoding bytes: [UInt8]) {
    guard let wire = try? WireMessage(serializedBytes: bytes), wire.hasHello else { return nil }
    stamp = Stamp(wire.stamp)
    echo = wire.hasEcho ? Echo(Stamp(wire.echo), delay: .microseconds(wire.echoDelayMicroseconds)) : nil
    hello = Hello(wire.hello, routers: wire.routers)
    statusParts = wire.statusParts.compactMap(StatusPart.init)
  }
}

// MARK: - Writing
// In Protocol Buffers, two encoded messages one after the other are one message with the fields of both. So each part
// is encoded once, and its size is known before it gets a place in an envelope.

extension PeerMessage {
  /// The space for the body in an envelope, in bytes, after reserving room for the largest stamp and echo.
  private static let maxBodySize = Envelope.capacity - maxStampAndEchoSize
  private static let maxStampAndEchoSize = 55

  /// Encodes a complete message by adding a stamp and an echo to a body from ``bodies(of:status:)``.
  public static func encode(_ body: [UInt8], stamp: Stamp, echo: Echo?) -> [UInt8] {
    var wire = WireMessage()
    wire.stamp = stamp.wire
    if let echo {
      wire.echo = echo.stamp.wire
      wire.echoDelayMicroseconds = UInt64(clamping: echo.delay.attoseconds / Duration.microseconds(1).attoseconds)
    }
    return wire.encoded + body
  }

  /// The encoded bodies of a hello: more than one if there are many virtual routers. Each is a valid hello, so losing
  /// one does not affect the others.
  ///
  /// Only the first body requests a reply. The reply is as long as the hello, and may be a request too, so a reply to
  /// each body would multiply the traffic in each round.
  public static func bodies(of hello: Hello, status: [StatusPart] = []) -> [[UInt8]] {
    var continuation = hello
    continuation.requestsReply = false
    let routers = hello.routers.map { router in WireMessage.with { $0.routers = [router.wire] }.encoded }
    let statusParts = status.map { part in WireMessage.with { $0.statusParts = [part.wire] }.encoded }
    var full: [[UInt8]] = []
    var body = WireMessage.with { $0.hello = hello.wire }.encoded
    for part in routers + statusParts {
      if body.count + part.count > maxBodySize {
        full.append(body)
        body = WireMessage.with { $0.hello = continuation.wire }.encoded
      }
      body += part
    }
    return full + [body]
  }
}

extension PeerMessage.Stamp {
  fileprivate init(_ wire: WireStamp) { self.init(incarnation: wire.incarnation, microseconds: wire.microseconds) }

  var wire: WireStamp {
    var wire = WireStamp()
    wire.incarnation = incarnation
    wire.microseconds = microseconds
    return wire
  }
}
