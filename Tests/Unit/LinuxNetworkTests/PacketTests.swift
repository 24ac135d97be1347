import Glibc
import LinuxNetwork
import NetworkTypes
import TestTraits
import Testing

/// VRRP packets between two hosts on a link, and what the kernel filter does with packets from others.
@Suite("VRRP packets", .needsNamespaces, .usesRealTime)
struct PacketTests {
  @Test("TX-1, TX-3: a packet arrives with source, destination, interface, and TTL or hop limit 255")
  func roundTrip() throws {
    let pair = try TestPair()
    let linkLocal = try pair.linkLocals()
    try pair.acceptFromLeft()
    let payload = advertisement(vrid: 12)
    for (source, destination) in [
      (TestPair.left4, TestPair.right4), (TestPair.left6, TestPair.right6), (linkLocal.left, linkLocal.right),
    ] {
      try pair.left.send(payload, from: source, to: destination, interfaceIndex: pair.leftLink.index)
      let expected = ReceivedDatagram(
        payload: payload, source: source, destination: destination, hopLimit: 255,
        interfaceIndex: pair.rightLink.index)
      #expect(pair.right.waitForDatagram() == expected)
      #expect(pair.right.nextDatagram() == nil)
    }
  }

  @Test("Packets can be as long as VRRP allows, and longer ones are truncated")
  func lengths() throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    for length in [2, 8, 1500, 4088, 9000] {
      let payload = (0..<length).map { $0 < 2 ? [0x31, 12][$0] : UInt8(truncatingIfNeeded: $0) }
      for (source, destination) in [(TestPair.left4, TestPair.right4), (TestPair.left6, TestPair.right6)] {
        try pair.left.send(payload, from: source, to: destination, interfaceIndex: pair.leftLink.index)
        let received = try #require(pair.right.waitForDatagram()?.payload)
        if length <= 4088 {
          #expect(received == payload)
        } else {
          #expect(received.count > 4088 && received.elementsEqual(payload.prefix(received.count)))
        }
      }
    }
  }

  @Test("TX-3: a packet has the chosen source address if the host has several")
  func chosenSource() throws {
    let pair = try TestPair()
    try pair.leftNamespace.ip("address add 192.0.2.77/24 dev left")
    let second = ip("192.0.2.77")
    try pair.right.setReceptionFilter(ReceptionFilter(sources: [second], vrids: [12], versions: [3]))
    try pair.left.send(
      advertisement(vrid: 12), from: second, to: TestPair.right4, interfaceIndex: pair.leftLink.index)
    #expect(pair.right.waitForDatagram()?.source == second)
  }

  @Test("Packets are not received before there is a filter")
  func closedAtFirst() async throws {
    let pair = try TestPair()
    try pair.forge(advertisement(vrid: 11), from: TestPair.left4, to: TestPair.right4)
    try pair.forge(advertisement(vrid: 11), from: TestPair.left6, to: TestPair.right6)
    try pair.acceptFromLeft()
    try pair.forge(advertisement(vrid: 12), from: TestPair.left4, to: TestPair.right4)
    #expect(pair.right.waitForDatagram()?.payload == advertisement(vrid: 12))
    #expect(pair.right.nextDatagram() == nil)
    #expect(pair.right.nextRejectedDatagram() == nil)
  }

  /// A forged packet that differs from a valid one in one property.
  struct Forgery: CustomTestStringConvertible {
    var testDescription: String
    var source4 = TestPair.left4
    var source6 = TestPair.left6
    var payload = advertisement(vrid: 12)
    var hopLimit: UInt8 = 255
  }

  static let forgeries = [
    Forgery(testDescription: "unknown sender", source4: ip("192.0.2.66"), source6: ip("2001:db8::66")),
    Forgery(testDescription: "other VRID", payload: advertisement(vrid: 13)),
    Forgery(testDescription: "other version", payload: advertisement(vrid: 12, version: 2)),
    Forgery(testDescription: "TTL 254", hopLimit: 254),
    Forgery(testDescription: "TTL 3", hopLimit: 3),
    Forgery(testDescription: "one byte", payload: [0x31]),
  ]

  @Test("Packets that the filter rejects do not wake vipd, but are sampled", arguments: forgeries)
  func rejection(forgery: Forgery) async throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    for (source, destination) in [(forgery.source4, TestPair.right4), (forgery.source6, TestPair.right6)] {
      try pair.forge(forgery.payload, from: source, to: destination, hopLimit: forgery.hopLimit)
      let rejected = try #require(try await pair.right.waitForRejected())
      #expect(rejected.source == source)
      #expect(rejected.hopLimit == forgery.hopLimit)
      #expect(rejected.payload == forgery.payload)
      #expect(!waitUntilReadable(pair.right.receptionDescriptors, seconds: 0))
      #expect(pair.right.nextDatagram() == nil)
    }
    #expect(pair.right.nextRejectedDatagram() == nil)
    #expect(pair.right.unsampledRejections == 0)
  }

  @Test("Packets with garbage after the VRID pass the filter, so that the receive checks count them")
  func rubbishPasses() throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    let garbage: [[UInt8]] = [
      [0x31, 12], [0x3f, 12, 0, 0, 0, 0, 0, 0], [0x31, 12] + Array(repeating: 0xff, count: 100),
    ]
    for payload in garbage {
      try pair.forge(payload, from: TestPair.left4, to: TestPair.right4)
      #expect(pair.right.waitForDatagram()?.payload == payload)
      try pair.forge(payload, from: TestPair.left6, to: TestPair.right6)
      #expect(pair.right.waitForDatagram()?.payload == payload)
    }
  }

  @Test("With a lower minimum TTL, packets pass from that TTL on")
  func loweredMinimum() async throws {
    let pair = try TestPair()
    try pair.right.setReceptionFilter(
      ReceptionFilter(
        sources: [TestPair.left4, TestPair.left6], vrids: [12], versions: [2, 3], minimumHopLimit: 64))
    for (source, destination) in [(TestPair.left4, TestPair.right4), (TestPair.left6, TestPair.right6)] {
      try pair.forge(advertisement(vrid: 12), from: source, to: destination, hopLimit: 64)
      #expect(pair.right.waitForDatagram()?.hopLimit == 64)
      try pair.forge(advertisement(vrid: 12), from: source, to: destination, hopLimit: 63)
      #expect(try await pair.right.waitForRejected()?.hopLimit == 63)
    }
  }

  @Test("Waiting packets are kept when the filter is replaced")
  func replacement() throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    try pair.forge(advertisement(vrid: 12), from: TestPair.left4, to: TestPair.right4)
    #expect(waitUntilReadable(pair.right.receptionDescriptors))
    try pair.acceptFromLeft(vrids: [13])
    #expect(pair.right.nextDatagram()?.payload == advertisement(vrid: 12))
    try pair.forge(advertisement(vrid: 13), from: TestPair.left4, to: TestPair.right4)
    #expect(pair.right.waitForDatagram()?.payload == advertisement(vrid: 13))
  }

  @Test(
    "The kernel accepts a filter for the addresses of 250 virtual routers, and replaces it",
    arguments: IPFamily.allCases, [1, 100])
  func manyWatchedAddresses(family: IPFamily, interfaces: Int) throws {
    let pair = try TestPair()
    let texts = (1...250).flatMap { number in
      family == .ipv4 ? ["198.51.100.\(number)"] : ["2001:db8::1:\(number)", "fe80::200:5eff:fe00:\(number)"]
    }
    let own = try #require(pair.rightLink.hardwareAddress)
    // The last address is on the real interface.
    let watched = texts.reversed().enumerated().map { number, text in
      WatchedAddress(
        address: ip(text), interfaceIndex: pair.rightLink.index + number % interfaces, hardwareAddress: own)
    }
    for _ in 0..<2 { try pair.right.watchNeighbors(for: watched) }
    let claim = claimFrame(of: ip(texts[texts.count - 1]), from: hardware(9))
    try pair.deliver(claim)
    #expect(waitUntilReadable(pair.right.frameDescriptors))
    #expect(pair.right.nextFrame()?.bytes == claim)
  }

  @Test(
    "A claim to one of 2,000 watched addresses is received, however many networks and interfaces they have",
    arguments: ["10.77.H.L", "2001:db8::H:L", "2001:db8:H:L::1"], [1, 1000])
  func mostWatchedAddresses(pattern: String, interfaces: Int) throws {
    let pair = try TestPair()
    let own = try #require(pair.rightLink.hardwareAddress)
    let watched = (0..<2000).map { number in
      let text = pattern.replacing("H", with: "\(8 - number / 250)").replacing("L", with: "\(250 - number % 250)")
      return WatchedAddress(
        address: ip(text), interfaceIndex: pair.rightLink.index + number % interfaces, hardwareAddress: own)
    }
    for _ in 0..<2 { try pair.right.watchNeighbors(for: watched) }
    // This is the highest address, which the filter compares last.
    let claim = claimFrame(of: watched[0].address, from: hardware(9))
    try pair.deliver(claim)
    #expect(waitUntilReadable(pair.right.frameDescriptors))
    #expect(pair.right.nextFrame()?.bytes == claim)
  }

  @Test("The kernel accepts a filter with 32 peers of each family and all VRIDs")
  func manyPeers() throws {
    let pair = try TestPair()
    let others = (100..<131).flatMap { [ip("192.0.2.\($0)"), ip("2001:db8::\($0)")] }
    for vrids in [Array(1...255), Array(stride(from: UInt8(1), through: 255, by: 2))] {
      try pair.right.setReceptionFilter(
        ReceptionFilter(sources: others + [TestPair.left4, TestPair.left6], vrids: vrids, versions: [2, 3]))
      for vrid in [UInt8(1), 127, 255] {
        try pair.forge(advertisement(vrid: vrid), from: TestPair.left4, to: TestPair.right4)
        #expect(pair.right.waitForDatagram()?.payload[1] == vrid)
        try pair.forge(advertisement(vrid: vrid), from: TestPair.left6, to: TestPair.right6)
        #expect(pair.right.waitForDatagram()?.payload[1] == vrid)
      }
    }
  }

  @Test("A flood from an unknown sender is counted without waking vipd, and a peer's packets still arrive")
  func flood() async throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    let packets = 5_000
    let frame = pair.forgedFrame(
      advertisement(vrid: 12), from: ip("192.0.2.66"), to: TestPair.right4, hopLimit: 255)
    for _ in 0..<packets { try pair.deliver(frame) }
    try pair.forge(advertisement(vrid: 12), from: TestPair.left4, to: TestPair.right4)
    #expect(pair.right.waitForDatagram()?.source == TestPair.left4)
    #expect(pair.right.nextDatagram() == nil)

    var sampled = 0
    #expect(
      try await eventually {
        while pair.right.nextRejectedDatagram() != nil { sampled += 1 }
        // The peer's packet may also be counted, if it arrived while the sample was full.
        return (packets...packets + 1).contains(sampled + Int(pair.right.unsampledRejections))
      })
    #expect((8..<200).contains(sampled))
  }

  @Test("Packets are sent and received after the link was down, and after a host without VRRP has sent ICMP errors")
  func afterTrouble() throws {
    let pair = try TestPair()
    let silent = try TestNamespace()
    try pair.leftNamespace.connect("side", to: silent, "far")
    try pair.leftNamespace.ip("address add 198.51.100.1/24 dev side")
    try silent.ip("address add 198.51.100.2/24 dev far")
    let side = try pair.left.waitForLink("side")
    // That host has no socket for protocol 112, so each packet causes an ICMP error.
    for _ in 0..<20 {
      try pair.left.send(
        advertisement(vrid: 12), from: ip("198.51.100.1"), to: ip("198.51.100.2"), interfaceIndex: side.index)
      #expect(pair.left.nextDatagram() == nil)
    }
    try pair.acceptFromLeft()
    try pair.rightNamespace.ip("link set right down")
    #expect(pair.right.nextDatagram() == nil)
    try pair.restoreLink()
    try pair.left.send(
      advertisement(vrid: 12), from: TestPair.left4, to: TestPair.right4, interfaceIndex: pair.leftLink.index)
    #expect(pair.right.waitForDatagram()?.source == TestPair.left4)
  }

  @Test("Packets of both families are received in turn")
  func fairness() throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    for _ in 0..<3 { try pair.forge(advertisement(vrid: 12), from: TestPair.left4, to: TestPair.right4) }
    for _ in 0..<3 { try pair.forge(advertisement(vrid: 12), from: TestPair.left6, to: TestPair.right6) }
    for descriptor in pair.right.receptionDescriptors.prefix(2) { #expect(waitUntilReadable([descriptor])) }
    let families = [pair.right.waitForDatagram(), pair.right.waitForDatagram()].map { $0?.source.family }
    #expect(Set(families) == [.ipv4, .ipv6])
  }
}

extension TestPair {
  func linkLocals() throws -> (left: IPAddress, right: IPAddress) {
    let left = leftLink.addresses.map(\.address.ip).first(where: \.isLinkLocal)
    let right = rightLink.addresses.map(\.address.ip).first(where: \.isLinkLocal)
    return (try #require(left), try #require(right))
  }
}
