import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Peers

@Suite("Messages of faulty, newer, or differently configured members")
struct UnusualMessageTests {
  private let report = Hello.RouterReport(
    vrid: vrid(12), fitness: Fitness(priority: 100), healthyPriority: priority(100), interval: every(100))

  @Test("Unknown enum values are read as those that move nothing", arguments: [99, 257])
  func unknownValue(_ value: Int) throws {
    var wire = WireHello()
    wire.hearing = .UNRECOGNIZED(value)
    var router = report.wire
    router.failback = .UNRECOGNIZED(value)
    router.request = .UNRECOGNIZED(value)
    router.standbys = [AddressDigest(ip("10.0.0.1")).rawValue]
    router.obstacles = [.UNRECOGNIZED(value)]

    let hello = Hello(wire, routers: [router])
    let read = try #require(hello.routers.first)
    #expect(hello.hearing == .members)
    #expect(read.fitness.failback == .never)
    #expect(read.request == .none)
    #expect(read.succession[ip("10.0.0.1")] == .priority)
  }

  @Test(
    "A cause is cut to 120 bytes, between characters, and the cut is marked",
    arguments: [("éé", "éé"), ("ééa", "…"), ("abcde", "a…")])
  func longCause(ending: String, sentEnding: String) {
    let start = String(repeating: "a", count: 116)
    var report = report
    report.cause = start + ending
    #expect(report.wire.cause == start + sentEnding)
  }

  @Test(
    "A part of a status must be within the limits",
    arguments: [(127, 128, 640, true), (128, 128, 640, false), (0, 129, 640, false), (0, 1, 641, false)])
  func statusPart(index: Int, count: Int, size: Int, isValid: Bool) {
    let part = StatusPart(digest: 1, index: index, count: count, bytes: Array(repeating: 0, count: size))
    #expect(StatusPart(part.wire) == (isValid ? part : nil))
  }

  @Test(
    "Parts of different statuses are not joined",
    arguments: [(1, 2, [7, 8]), (2, 2, []), (1, 3, [])] as [(UInt64, Int, [UInt8])])
  func mixedParts(firstDigest: UInt64, firstCount: Int, joined: [UInt8]) {
    var status = MemberStatus()
    _ = status.add([StatusPart(digest: firstDigest, index: 0, count: firstCount, bytes: [7])])
    _ = status.add([StatusPart(digest: 1, index: 1, count: 2, bytes: [8])])
    #expect(status.encoded == joined)
  }

  @Test("Invalid entries of a list of connections are skipped, and a truncated list is refused")
  func invalidEntries() {
    var valid = WireList.Entry()
    valid.began.address = ip("10.0.0.39").wire
    valid.began.port = 443
    valid.began.client = ip("10.0.0.7").wire
    valid.began.clientPort = 65535
    var list = WireList()
    list.entries = Array(repeating: valid, count: 6)
    list.entries[0].kind = nil
    list.entries[1].serves = WireList.Service()
    list.entries[2].began.port = 65536
    list.entries[3].began.clientPort = 65536
    list.entries[4].began.client = ip("fd00::7").wire

    let connection = ClientConnection(from: (ip("10.0.0.7"), 65535), to: (ip("10.0.0.39"), 443))
    #expect(ListMessage(decoding: list.encoded)?.entries == [.began(connection)])
    #expect(ListMessage(decoding: list.encoded.dropLast()) == nil)
  }

  @Test(
    "Two nodes talk in a family that both have",
    arguments: [(["10.0.0.2", "fd00::2"], ["fd00::2"]), (["10.0.0.2"], [])] as [([String], [String])])
  func sharedFamily(own: [String], used: [String]) {
    var file = configuration()
    file.firstAddresses = [we: own.map(ip), "high": [ip("fd00::1")]]
    var roster = Roster()
    roster.read([file], leaving: [], of: we)
    #expect(roster.entries.filter { $0.node == "high" }.map(\.ownAddress) == used.map(ip))
  }
}
