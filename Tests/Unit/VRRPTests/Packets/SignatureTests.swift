import NetworkTypes
import Testing
import VRRP

/// Signed advertisements, byte for byte. The first two vectors are those of draft-cassen-vrrp-auth-hmac.
@Suite("Signatures")
struct SignatureTests {
  private static let keys = [
    Signing.Key(id: 1, text: "hex:000102030405060708090A0B0C0D0E0F101112131415161718191a1b1c1d1e1f".utf8)!,
    Signing.Key(id: 2, text: 0..<64)!, Signing.Key(id: 255, text: "correct-horse-battery-staple-0001".utf8)!,
  ]

  private static let vectors = [
    (
      "198.51.100.10", "192.0.2.10",
      "3133c80100644402c0000264 010100006800000080000000 1b84bc4e8e43892dc6d98448f8ee2265"
    ),
    (
      "fe80::10", "fe80::20",
      "3133c8010064a2e9fe800000000000000000000000000100 010100006800000080000000 c8c56146ebfd66ee10ec4d8186461b78"
    ),
    (
      "198.51.100.10", "192.0.2.10",
      "3133c8010064573dc0000264 010100006800000080000000 1b84bc4e8e43892dc6d98448f8ee2265"
    ),
    (
      "10.0.0.1", "224.0.0.18",
      "310a6402000a6b8c0a0000640a000065 010200006a5e000012340007 d0e103cf45c65f69af8b4cf8120ffeb8"
    ),
    (
      "fe80::a", "ff02::12",
      "314d000200644e8cfe80000000000000000000000000000120010db8000000000000000000000064 01ff00006a5e0001ffffffff fa83533c1b899e1448210fd9995befba"
    ),
    (
      "198.51.100.10", "224.0.0.18",
      "2133c80100015465c00002640000000000000000 010100006800000080000000 d0b9391b8d008f779ef2e8cf66238947"
    ),
  ]

  private func payload(_ text: String) -> [UInt8] {
    let digits = text.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
  }

  private func verify(_ payload: [UInt8], from source: String, at seconds: Int? = nil) throws -> Signature {
    let signing = Signing(keys: Self.keys, activeKey: Self.keys[0], mode: .enforce, window: seconds == nil ? nil : 5)
    return try Signature(verifying: payload, from: IPAddress(source)!, signing, clock: .seconds(seconds ?? 0))
  }

  @Test("Each vector verifies, and is written the same", arguments: vectors)
  func vector(from: String, to: String, text: String) throws {
    let (source, destination, payload) = (IPAddress(from)!, IPAddress(to)!, payload(text))
    let decoded = try Advertisement.decode(payload, source: source, destination: destination)
    let signature = try verify(payload, from: from)
    #expect(decoded.isSigned)
    #expect(
      decoded.advertisement.encode(from: source, to: destination, checksum: decoded.checksumForm, signature: signature)
        == payload)
  }

  @Test("Everything but the checksum is signed, with the source and the time")
  func changes() throws {
    let good = payload(Self.vectors[1].2)
    for index in good.indices where ![6, 7].contains(index) {
      var changed = good
      changed[index] ^= 4
      #expect(throws: index == 25 ? DiscardReason.unknownKey : .signature) { try verify(changed, from: "fe80::10") }
    }
    #expect(throws: DiscardReason.signature) { try verify(good, from: "fe80::11") }
    for sign in [-1, 1] {
      _ = try verify(good, from: "fe80::10", at: 0x6800_0000 + sign * 5)
      #expect(throws: DiscardReason.stale) { try verify(good, from: "fe80::10", at: 0x6800_0000 + sign * 6) }
    }
  }

  @Test("The sequence follows the clock, and counts while the clock stands still or goes back")
  func sequence() {
    let clock = Duration.seconds(0x6800_0000) + .milliseconds(500)
    let first = SignatureSequence(at: clock, after: nil, window: 5)
    func next(_ seconds: Int, window: Int? = 5) -> UInt64 {
      SignatureSequence(at: clock + .seconds(seconds), after: first, window: window).rawValue
    }
    #expect(first.rawValue == 0x6800_0000_8000_0000 && next(1) == 0x6800_0001_8000_0000)
    #expect([next(0), next(-5), next(-99, window: nil)].allSatisfy { $0 == 0x6800_0000_8000_0001 })
    #expect(next(-6) == 0x67ff_fffa_8000_0000)
    #expect(
      !SignatureSequence(rawValue: 0).isReplay(after: .init(rawValue: .max), at: clock, window: nil), "it wraps around")
  }

  @Test("A trailer without a whole header before it is refused")
  func shortPayload() {
    let short = Array(payload(Self.vectors[0].2).suffix(30))
    #expect(throws: DiscardReason.signature) { try verify(short, from: "198.51.100.10", at: 0) }
  }

  @Test("A hexadecimal key has only hexadecimal digits", arguments: [("0f", 33), ("0g", nil)] as [(String, Int?)])
  func hexadecimalKey(lastByte: String, length: Int?) {
    let text = "hex:" + String(repeating: "5a", count: 32) + lastByte
    #expect(Signing.Key(id: 1, text: text.utf8)?.bytes.count == length)
  }
}
