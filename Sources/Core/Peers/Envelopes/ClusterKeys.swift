// The secret that all nodes of a cluster share, as in Corosync and Consul. Only a host that has it can talk to a node.

import CLibssl
import NetworkTypes

/// A cluster's shared secret: 32 random bytes. `description` hides them.
public struct ClusterKey: Sendable, Hashable, CustomStringConvertible {
  private let bytes: [UInt8]

  private static let size = 32

  public init(using random: inout some RandomNumberGenerator) {
    bytes = (0..<Self.size).map { _ in random.next() }
  }

  /// Reads a key; nil unless the text is exactly 64 hexadecimal digits.
  public init?(hexadecimal text: some StringProtocol) {
    let digits = text.compactMap(\.hexDigitValue)
    guard digits.count == 2 * Self.size, text.utf8.count == digits.count else { return nil }
    bytes = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
  }

  /// The secret in the format of the key file: 64 hexadecimal digits.
  public var hexadecimal: String { bytes.hexadecimal }

  /// Eight hexadecimal digits for people to compare. They reveal nothing about the key.
  public var fingerprint: String { derive(4, for: Array("fingerprint".utf8)).hexadecimal }

  public var description: String { "key \(fingerprint)" }

  /// Sixteen hexadecimal digits that are equal for equal texts. Only who has the key can test a guess of the text.
  public func tag(of text: String) -> String { derive(8, for: Array("public tag \(text)".utf8)).hexadecimal }

  /// Derives key material with HKDF-SHA256. RFC 5869
  ///
  /// - Parameter count: the number of bytes to make.
  func derive(_ count: Int, for info: [UInt8]) -> [UInt8] {
    var output = [UInt8](repeating: 0, count: count)
    let isDone = vipd_hkdf_sha256(bytes, bytes.count, "vipd channel", info, info.count, &output, count)
    precondition(isDone, "each provider of OpenSSL has HKDF")
    return output
  }
}

/// The content of a key file: one key on each line.
public struct ClusterKeys: Sendable, Hashable {
  /// The key on the first line. This node seals its messages with it.
  public let sealing: ClusterKey
  /// The keys on the remaining lines, which only open envelopes. They let an admin rotate the key one node at a time.
  public let alsoAccepted: [ClusterKey]

  /// The maximum number of keys. Each key makes the kernel's filter longer.
  private static let maxCount = 8

  /// Whether this host's OpenSSL has AES-SIV. In FIPS mode, it does not.
  public static var areSupported: Bool { vipd_aes_siv_cipher() != nil }

  /// Describes why a key file is invalid. It never quotes the contents, which are secret.
  public struct InvalidText: Error, CustomStringConvertible {
    public let description: String
  }

  public init(_ sealing: ClusterKey, alsoAccepted: [ClusterKey] = []) {
    self.sealing = sealing
    self.alsoAccepted = alsoAccepted
  }

  /// Reads a key file. Empty lines, and spaces around a key, are ignored.
  ///
  /// - Throws: ``InvalidText`` if a line is not a key of 64 hexadecimal digits, or if there are no keys or more than
  ///   eight.
  public init(text: String) throws(InvalidText) {
    var keys: [ClusterKey] = []
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
      let words = line.split(whereSeparator: \.isWhitespace)
      if words.isEmpty { continue }
      guard words.count == 1, let key = ClusterKey(hexadecimal: words[0]) else {
        throw InvalidText(description: "line \(index + 1) is not a key of 64 hexadecimal digits")
      }
      keys.append(key)
    }
    guard let first = keys.first else { throw InvalidText(description: "it is empty") }
    guard keys.count <= Self.maxCount else { throw InvalidText(description: "it has more than \(Self.maxCount) keys") }
    self.init(first, alsoAccepted: Array(keys.dropFirst()))
  }

  var all: [ClusterKey] { [sealing] + alsoAccepted }
}

extension [UInt8] {
  fileprivate var hexadecimal: String { map(\.hexadecimal).joined() }
}
