import NetworkTypes
import VRRP

/// A piece of a node's encoded status, which may be longer than an envelope.
public struct StatusPart: Sendable, Hashable {
  /// The digest of the whole status.
  let digest: UInt64
  /// The position of this part: counted from 0, and less than ``count``.
  let index: Int
  let count: Int
  let bytes: [UInt8]

  /// The maximum size of a part, in bytes. A part fits into one envelope together with a hello that lists the maximum
  /// number of networks.
  private static let maxSize = 640
  private static let maxCount = 128
  /// The maximum size of a status, in bytes. Members ignore a longer status.
  public static let maxStatusSize = maxSize * maxCount

  /// Splits an encoded status into its parts.
  public static func all(of status: [UInt8]) -> [StatusPart] {
    let digest = UInt64(bigEndianBytes: hmac(of: status, key: Array("vipd digest".utf8)).prefix(8))
    let starts = Array(stride(from: 0, to: status.count, by: maxSize))
    return starts.enumerated().map { index, start in
      StatusPart(digest: digest, index: index, count: starts.count, bytes: Array(status[start...].prefix(maxSize)))
    }
  }
}

extension StatusPart {
  init?(_ wire: WireStatusPart) {
    guard wire.index < wire.count, wire.count <= Self.maxCount, wire.content.count <= Self.maxSize else { return nil }
    self.init(digest: wire.digest, index: Int(wire.index), count: Int(wire.count), bytes: Array(wire.content))
  }

  var wire: WireStatusPart {
    var wire = WireStatusPart()
    wire.digest = digest
    wire.index = UInt32(index)
    wire.count = UInt32(count)
    wire.content = bytes.wire
    return wire
  }
}
