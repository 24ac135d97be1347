// How vipd's basic values appear in the fields of peers.proto.

import NetworkTypes
import SwiftProtobuf

import struct FoundationEssentials.Data

extension SwiftProtobuf.Message {
  public var encoded: [UInt8] {
    do {
      return try serializedBytes(partial: true)
    } catch {
      preconditionFailure("only a message of gigabytes cannot be encoded: \(error)")
    }
  }
}

extension Duration {
  /// This duration in milliseconds, rounded down. The result is capped at about 49 days.
  public var wireMilliseconds: UInt32 { UInt32(clamping: attoseconds / Duration.milliseconds(1).attoseconds) }
}

extension String {
  /// This text; nil if it is empty. On the wire, an empty text means none.
  public var nonEmpty: String? { isEmpty ? nil : self }
}

extension [UInt8] {
  var wire: Data { Data(self) }
}

extension IPAddress {
  /// Reads an address; nil unless there are 4 or 16 bytes.
  init?(wire: Data) { self.init(bytes: [UInt8](wire)) }

  var wire: Data { bytes.wire }
}
