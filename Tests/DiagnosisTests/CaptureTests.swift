// Frames from several kinds of links, and the problems that are reported for their advertisements.

import ClusterConfiguration
import NetworkTypes
import Testing
import VRRP

@testable import Diagnosis
@testable import VRRPWire

@Suite("Captures")
struct CaptureTests {
  static let one = IPAddress("10.0.10.31")!
  static let two = IPAddress("10.0.10.32")!
  static let group = IPFamily.ipv4.vrrpGroup

  static func advertisement(
    priority: UInt8 = 200, vrid: UInt8 = 12, interval: Int = 100, addresses: [String] = ["10.0.10.39"],
    version: VRRPVersion = .v3, password: SimplePassword? = nil
  ) -> Advertisement {
    Advertisement(
      version: version, vrid: VRID(rawValue: vrid)!, priority: AdvertisedPriority(fieldValue: priority),
      interval: AdvertisementInterval(centiseconds: interval)!, addresses: addresses.map { IPAddress($0)! },
      password: password)
  }

  static func packet(
    _ advertisement: Advertisement = advertisement(), from source: IPAddress = one, to destination: IPAddress = group,
    hopLimit: UInt8 = 255, checksum: ChecksumForm = .pseudoHeader
  ) -> ObservedPacket {
    ObservedPacket(
      source: source, destination: destination, hopLimit: hopLimit,
      payload: advertisement.encode(from: source, to: destination, checksum: checksum))
  }

  /// An IPv4 header of 20 bytes. RFC 791 §3.1
  static func ipv4(_ packet: ObservedPacket, fragmentOffset: UInt8 = 0) -> [UInt8] {
    let length = 20 + packet.payload.count
    return [0x45, 0xc0, UInt8(length >> 8), UInt8(length & 0xff), 0, 0, 0, fragmentOffset, packet.hopLimit, 112, 0, 0]
      + packet.source.bytes + packet.destination.bytes + packet.payload
  }

  static let hardware: [UInt8] = [0x02, 0, 0, 0, 0, 0x31]
  static let groupHardware: [UInt8] = [0x01, 0, 0x5e, 0, 0, 0x12]

  @Test("Of a flood of forged senders, only the latest are remembered")
  func forgedSenders() {
    var analyzer = CaptureAnalyzer()
    for number in 0..<1100 {
      let source = IPAddress("10.1.\(number / 256).\(number % 256)")!
      _ = analyzer.analyze(Self.packet(from: source), at: .seconds(number * 10))
    }
    // A time that makes all of them Active.
    #expect(analyzer.analyze(Self.packet(), at: .zero).problems.count == 1023)
  }

  @Test("Ethernet with padding, a VLAN tag, both cooked formats, and raw packets")
  func frames() throws {
    let packet = Self.packet()
    var expected = packet
    expected.hardwareSource = MACAddress(bytes: Self.hardware)
    let inside = Self.ipv4(packet)
    let padding = [UInt8](repeating: 0, count: 14)
    let ethernet = Self.groupHardware + Self.hardware
    #expect(ObservedPacket(frame: ethernet + [0x08, 0] + inside + padding, kind: .ethernet) == expected)
    #expect(ObservedPacket(frame: ethernet + [0x81, 0, 0, 100, 0x08, 0] + inside, kind: .ethernet) == expected)
    let cooked: [UInt8] = [0, 1, 0, 1, 0, 6] + Self.hardware + [0, 0, 0x08, 0]
    #expect(ObservedPacket(frame: cooked + inside, kind: .linuxCooked) == expected)
    let cooked2: [UInt8] = [0x08, 0, 0, 0, 0, 0, 0, 2, 0, 1, 0, 6] + Self.hardware + [0, 0]
    #expect(ObservedPacket(frame: cooked2 + inside, kind: .linuxCooked2) == expected)
    #expect(ObservedPacket(frame: inside, kind: .raw) == packet)
    #expect(ObservedPacket(frame: Self.ipv4(packet, fragmentOffset: 3), kind: .raw) == nil)
  }

  @Test("IPv6")
  func ipv6() {
    let source = IPAddress("fe80::1")!
    let destination = IPFamily.ipv6.vrrpGroup
    let payload = Self.advertisement(addresses: ["fe80::12", "fd10::39"]).encode(
      from: source, to: destination, checksum: .pseudoHeader)
    let header: [UInt8] = [0x60, 0, 0, 0, 0, UInt8(payload.count), 112, 255]
    let packet = ObservedPacket(frame: header + source.bytes + destination.bytes + payload + [0, 0], kind: .raw)
    #expect(packet == ObservedPacket(source: source, destination: destination, hopLimit: 255, payload: payload))
  }

  @Test("Truncated and corrupted frames never cause a read beyond their end", arguments: LinkKind.allCases)
  func cut(_ kind: LinkKind) {
    let whole = Self.groupHardware + Self.hardware + [0x08, 0] + Self.ipv4(Self.packet())
    var random = SplitMix(seed: 0xf4a3e)
    for length in 0...whole.count {
      _ = ObservedPacket(frame: Array(whole[..<length]), kind: kind)
      var changed = whole
      for _ in 0..<3 { changed[Int(random.next() % UInt64(changed.count))] = UInt8(truncatingIfNeeded: random.next()) }
      var analyzer = CaptureAnalyzer()
      if let packet = ObservedPacket(frame: changed, kind: kind) {
        #expect(!analyzer.analyze(packet, at: .zero).words.isEmpty)
      }
    }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var packets: [ObservedPacket]
    /// The problems of the last packet.
    var problems: [String]
    /// Time between two packets.
    var pause = Duration.milliseconds(100)
    var hasFile = false
  }

  @Test(arguments: [
    Row(testDescription: "no problem", packets: [packet(), packet()], problems: []),
    Row(
      testDescription: "a TTL", packets: [packet(hopLimit: 64)],
      problems: ["TTL 64, not 255: most routers discard it (RX-1)"]),
    Row(
      testDescription: "another group", packets: [packet(to: IPAddress("224.0.0.5")!)],
      problems: ["sent to 224.0.0.5, but VRRP's group is 224.0.0.18 (RX-10)"]),
    Row(
      testDescription: "a password",
      packets: [packet(advertisement(version: .v2, password: SimplePassword("secret")!))],
      problems: ["the password is sent in clear text"]),
    Row(
      testDescription: "two Active Routers", packets: [packet(), packet(advertisement(priority: 150), from: two)],
      problems: ["10.0.10.31 is also Active, with priority 200"]),
    Row(
      testDescription: "a takeover by a higher priority",
      packets: [packet(advertisement(priority: 150), from: two), packet()],
      problems: []),
    Row(
      testDescription: "a takeover after priority 0",
      packets: [packet(advertisement(priority: 0)), packet(advertisement(priority: 150), from: two)], problems: []),
    Row(
      testDescription: "a takeover after a pause",
      packets: [packet(), packet(advertisement(priority: 150), from: two)],
      problems: [], pause: .seconds(3)),
    Row(
      testDescription: "another VRID", packets: [packet(), packet(advertisement(priority: 150, vrid: 13), from: two)],
      problems: []),
    Row(
      testDescription: "another interval and address list",
      packets: [packet(), packet(advertisement(priority: 201, interval: 50, addresses: ["10.0.10.40"]), from: two)],
      problems: ["every 500ms, but 10.0.10.31 every 1s", "the addresses differ from those of 10.0.10.31: 10.0.10.39"]),
    Row(
      testDescription: "another version",
      packets: [packet(), packet(advertisement(priority: 201, version: .v2), from: two, checksum: .rfc9568)],
      problems: ["version 2, but 10.0.10.31 sends version 3"]),
    Row(testDescription: "matches the file", packets: [packet(to: two)], problems: [], hasFile: true),
    Row(
      testDescription: "an unknown sender", packets: [packet(from: IPAddress("10.0.10.99")!)],
      problems: ["10.0.10.99 is not a node in the file, but uses VRID 12"], hasFile: true),
    Row(
      testDescription: "an unknown VRID", packets: [packet(advertisement(vrid: 51))],
      problems: ["VRID 51 is not in the file"], hasFile: true),
    Row(
      testDescription: "differs from the file",
      packets: [packet(advertisement(interval: 200, addresses: ["10.0.10.40"], version: .v2))],
      problems: [
        "version 2, but the file has 3", "every 2s, but the file has 1s",
        "without 10.0.10.39, which the file has", "with 10.0.10.40, which the file does not have",
      ], hasFile: true),
  ])
  func problems(_ row: Row) throws {
    let file = """
      cluster: c
      nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
      virtual_routers: [{name: web, vrid: 12, addresses: [10.0.10.39/24], interval: 1s}]
      """
    let configuration = try ClusterFile.parse(text: file, fileName: "c.yaml").get()
    var analyzer = CaptureAnalyzer(configuration: row.hasFile ? configuration : nil)
    var problems: [String] = []
    for (index, packet) in row.packets.enumerated() {
      problems = analyzer.analyze(packet, at: row.pause * index).problems
    }
    #expect(problems == row.problems)
  }

  @Test("Output lines")
  func lines() {
    var analyzer = CaptureAnalyzer()
    #expect(
      analyzer.analyze(Self.packet(to: Self.two), at: .zero).words
        == "10.0.10.31 → 10.0.10.32  v3 VRID 12 priority 200 every 1s  10.0.10.39  pseudo_header")
    #expect(
      analyzer.analyze(Self.packet(Self.advertisement(priority: 0), checksum: .rfc9568), at: .zero).words
        == "10.0.10.31 → 224.0.0.18  v3 VRID 12 priority 0 every 1s  10.0.10.39  rfc9568")
    var broken = Self.packet()
    broken.payload[6] ^= 1
    #expect(
      analyzer.analyze(broken, at: .zero).words
        == "10.0.10.31 → 224.0.0.18  12 bytes starting with v3 VRID 12 priority 200  ! its checksum is wrong (RX-5)")
  }

  @Test("Files and interfaces that cannot be read cause an error")
  func files() throws {
    #expect(throws: RecordingFailure.self) { try PacketRecording(reading: "/nonexistent.pcap") }
    #expect(throws: RecordingFailure.self) { try PacketRecording(reading: "/etc/hostname") }
    #expect(throws: RecordingFailure.self) { try PacketRecording(listeningOn: "no-such0") }
  }
}

struct SplitMix {
  private var state: UInt64
  init(seed: UInt64) { state = seed }

  mutating func next() -> UInt64 {
    state &+= 0x9e37_79b9_7f4a_7c15
    var value = (state ^ (state >> 30)) &* 0xbf58_476d_1ce4_e5b9
    value = (value ^ (value >> 27)) &* 0x94d0_49bb_1331_11eb
    return value ^ (value >> 31)
  }
}
