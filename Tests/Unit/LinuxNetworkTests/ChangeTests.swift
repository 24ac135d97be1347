import Glibc
import LinuxNetwork
import NetworkTypes
import TestTraits
import Testing

/// Which changes the change descriptor reports, and which it filters out.
@Suite("Changes of links and addresses", .needsNamespaces, .usesRealTime)
struct ChangeTests {
  /// A host that has read its interfaces and has no pending notification.
  private func quietPair() throws -> TestPair {
    let pair = try TestPair()
    _ = pair.left.drainChanges()
    _ = try pair.left.interfaces()
    return pair
  }

  private func changed(_ pair: TestPair) -> Bool {
    while waitUntilReadable([pair.left.changeDescriptor]) {
      if pair.left.drainChanges() != nil { return true }
    }
    return false
  }

  private func link(_ pair: TestPair) throws -> NetworkInterface {
    try #require(try pair.left.interfaces().first { $0.name == "left" })
  }

  @Test("The interfaces count as changed until they are read for the first time")
  func quiet() throws {
    let namespace = try TestNamespace()
    let host = try LinuxHost.inside(namespace)
    #expect(host.drainChanges() == .interfaces)
    let all = try host.interfaces()
    #expect(all.map(\.name) == ["lo"])
    #expect(all.first?.isUp == true)
    #expect(all.first?.addresses.map(\.address.description) == ["127.0.0.1/8", "::1/128"])
    #expect(host.drainChanges() == nil)
    #expect(!waitUntilReadable([host.changeDescriptor], seconds: 0))
  }

  @Test("An address that another program adds or removes is reported")
  func addresses() throws {
    let pair = try quietPair()
    for address in ["192.0.2.50/24", "2001:db8::50/64"] {
      try pair.leftNamespace.ip("address add \(address) dev left nodad")
      #expect(changed(pair))
      #expect(try link(pair).holds(withPrefix(address).ip))
      try pair.leftNamespace.ip("address delete \(address) dev left")
      #expect(changed(pair))
      #expect(try !link(pair).holds(withPrefix(address).ip))
    }
  }

  @Test("A link that goes down or up is reported, at whichever end")
  func carrier() throws {
    let pair = try quietPair()
    for (namespace, name) in [(pair.leftNamespace, "left"), (pair.rightNamespace, "right")] {
      try namespace.ip("link set \(name) down")
      repeat { #expect(changed(pair)) } while try link(pair).isUp
      try namespace.ip("link set \(name) up")
      repeat { #expect(changed(pair)) } while try !link(pair).isUp
    }
  }

  @Test("An interface that is deleted, added, or renamed is reported")
  func comings() throws {
    let pair = try quietPair()
    try pair.leftNamespace.ip("link delete left")
    #expect(changed(pair))
    #expect(try pair.left.interfaces().map(\.name) == ["lo"])
    try pair.leftNamespace.ip("link add name left type bridge")
    #expect(changed(pair))
    let appeared = try link(pair)
    #expect(appeared.index != pair.leftLink.index && !appeared.isUp && appeared.hardwareAddress != nil)
    try pair.leftNamespace.ip("link set left name other")
    #expect(changed(pair))
    #expect(try pair.left.interfaces().map(\.name).sorted() == ["lo", "other"])
  }

  /// Small kernels lack VLANs and bonds, so `StockKernelLinkTests` has those.
  @Test(
    "A virtual interface is listed with its hardware address and its carrier",
    arguments: [
      ["link add link left name device0 type macvlan mode bridge"],
      ["link add name device0 type bridge", "link set left master device0"],
    ])
  func kinds(commands: [String]) async throws {
    let pair = try quietPair()
    for command in commands + ["link set device0 up"] { try pair.leftNamespace.ip(command) }
    func device() throws -> NetworkInterface? { try pair.left.interfaces().first { $0.name == "device0" } }
    #expect(try device()?.hardwareAddress != nil)
    let isUp = try await eventually { try device()?.isUp == true }
    #expect(isUp)
  }

  @Test("Renewed leases are not reported, nor are addresses that vipd has installed and read")
  func renewals() throws {
    let pair = try quietPair()
    let leased = ["192.0.2.50/24", "2001:db8::50/64"].map { placement($0, on: pair.leftLink) }
    _ = pair.left.install(leased, lease: .seconds(60))
    try TestPair.waitForRoutes(of: ip("2001:db8::50"), in: pair.leftNamespace)
    #expect(changed(pair))
    _ = try pair.left.interfaces()
    for _ in 0..<10 { _ = pair.left.install(leased, lease: .seconds(60)) }
    #expect(waitUntilReadable([pair.left.changeDescriptor]))
    #expect(pair.left.drainChanges() == nil)
    #expect(!waitUntilReadable([pair.left.changeDescriptor], seconds: 0))
  }

  @Test("Among 2,000 addresses, renewals are not reported, but the removal of one is")
  func mostAddresses() throws {
    let pair = try quietPair()
    let leased = (0..<2000).map { number in placement("10.77.\(number / 250).\(1 + number % 250)/16", on: pair.leftLink)
    }
    _ = pair.left.install(leased, lease: .seconds(600))
    #expect(changed(pair))
    _ = try pair.left.interfaces()
    _ = pair.left.renew(leased, lease: .seconds(600))
    #expect(pair.left.drainChanges() == nil)
    try pair.leftNamespace.ip("address delete 10.77.7.250/16 dev left")
    #expect(changed(pair))
  }

  @Test("The loss of vipd's mark on an address is reported")
  func markLost() throws {
    let pair = try quietPair()
    let ours = placement("192.0.2.50/24", on: pair.leftLink)
    _ = pair.left.install([ours])
    _ = try pair.left.interfaces()
    _ = pair.left.drainChanges()
    try pair.leftNamespace.ip("address replace 192.0.2.50/24 dev left")
    #expect(changed(pair))
    #expect(try link(pair).addresses.contains(HeldAddress(address: ours.address, isOurs: false, isSecondary: true)))
  }

  @Test("Lost notifications count as a change, even if the others can be ignored")
  func overrun() throws {
    let pair = try quietPair()
    let ours = placement("192.0.2.50/24", on: pair.leftLink)
    _ = pair.left.install([ours])
    _ = pair.left.drainChanges()
    _ = try pair.left.interfaces()
    // Each renewal causes a notification of about 1 KiB that can be ignored. The queue holds 8 MiB.
    _ = pair.left.install(Array(repeating: ours, count: 20_000))
    #expect(pair.left.drainChanges() == .interfaces)
    // After the remaining notifications are read, the descriptor is quiet.
    while pair.left.drainChanges() != nil {}
    #expect(!waitUntilReadable([pair.left.changeDescriptor], seconds: 0))
    try pair.leftNamespace.ip("address add 192.0.2.51/24 dev left")
    #expect(changed(pair))
  }

  @Test("Hundreds of interfaces are listed with their addresses")
  func hundreds() throws {
    let namespace = try TestNamespace()
    let host = try LinuxHost.inside(namespace)
    let commands = (0..<150).map { number in
      "link add name a\(number) type veth peer name b\(number)\naddress add 10.8.\(number).1/32 dev a\(number)"
    }
    try namespace.ipBatch(commands)
    let found = try host.interfaces()
    #expect(found.count == 301)
    #expect(found.allSatisfy { $0.name.hasPrefix("a") == ($0.addresses.count == 1) || $0.name == "lo" })
  }

  @Test("A change of a routing rule does not ask for a new list of the interfaces")
  func rule() throws {
    let pair = try quietPair()
    try pair.leftNamespace.ip("rule add from 10.8.0.1 table 7")
    #expect(waitUntilReadable([pair.left.changeDescriptor]))
    #expect(pair.left.drainChanges() == .routes)
  }
}
