// How a report between nodes is signed: with the same secret as a hello, but with another key, so that neither passes for the other.
//
//     mark (4 bytes), signature (16), the sender's clock as in hellos (8), JSON

import NetworkTypes

extension Secret {
  private var reportKey: Secret { Secret(bytes: code(for: Array("report".utf8))) ?? self }

  /// How all reports with this secret start. The kernel drops datagrams that start with anything else.
  public var reportMark: UInt32 { reportKey.code(for: []).prefix(4).reduce(0) { $0 << 8 | UInt32($1) } }

  public func signedReport(_ text: String, at time: UInt64) -> [UInt8] {
    let message = bigEndianBytes(of: time) + text.utf8
    return bigEndianBytes(of: reportMark) + reportKey.code(for: message) + message
  }

  /// - Returns: Nil unless the report was signed with this secret.
  public func openReport(_ bytes: [UInt8]) -> (text: ArraySlice<UInt8>, time: UInt64)? {
    guard bytes.count >= 28, reportKey.isRight(bytes[4..<20], for: Array(bytes[20...])) else { return nil }
    return (bytes[28...], bytes[20..<28].reduce(0) { $0 << 8 | UInt64($1) })
  }
}
