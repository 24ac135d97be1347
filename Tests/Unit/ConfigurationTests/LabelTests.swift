import NetworkTypes
import Testing
import TextOutput
import VRRP

@testable import Configuration

/// From the labels of services to virtual routers, and addresses that spread over the nodes.
struct LabelTests {
  private static let nodes = """
    cluster: c
    nodes: [{name: a, address: [10.0.0.1, "fd00::1"]}, {name: b, address: [10.0.0.2, "fd00::2"]}, {name: c, address: [10.0.0.3, "fd00::3"]}]

    """

  private func file(_ text: String = "labels: 10.0.0.1-10.0.0.99/24") throws -> ClusterConfiguration {
    try ClusterFile.parse(text: Self.nodes + text, fileName: "f").get()
  }

  /// The first one is the oldest.
  private func services(_ labels: KeyValuePairs<String, String>) -> [LabeledService] {
    labels.enumerated().map { LabeledService(name: $1.key, addresses: $1.value, created: "\(1000 + $0)") }
  }

  private func orders(in cluster: ClusterConfiguration) -> [String] {
    cluster.virtualRouters.map { router in router.candidates.map(\.node.rawValue).joined() }
  }

  @Test("Each address is a virtual router, which is named after it")
  func routers() throws {
    var all = services(["dns": "10.0.0.53, 10.0.0.54/24", "web": "10.0.0.80"])
    all[1].connections = "keep"
    let table = LabelTable(try file(), services: all)
    let routers = table.cluster.virtualRouters
    #expect(table.problems.isEmpty)
    #expect(
      routers.map { "\($0.name) \($0.vrid) \($0.addresses[0].address)" } == [
        "10.0.0.53 53 10.0.0.53/24", "10.0.0.54 54 10.0.0.54/24", "10.0.0.80 80 10.0.0.80/24",
      ])
    #expect(routers.map(\.settings.keepsConnections) == [false, false, true])
    #expect(LabelTable(table.cluster, services: []).cluster == (try file()))
  }

  @Test(
    "A bad label is refused with its service and the reason, and changes nothing else",
    arguments: [
      ("10.0.0.100", "outside the range"), ("10.0.0.2", "address of node b"), ("10.0.0.53", "service dns has it"),
      ("10.0.0.9", "virtual router ingress"), ("10.0.0.60", "an address of this host"), ("ten", "'ten' is refused"),
      (" ", "is empty"),
    ])
  func refusals(label: String, reason: String) throws {
    let file = try file(
      "labels: 10.0.0.1-10.0.0.99/24\nvirtual_routers: [{name: ingress, vrid: 1, addresses: [10.0.0.9/24]}]")
    let own: Set = [try #require(IPAddress("10.0.0.60"))]
    let table = LabelTable(
      file, services: services(["dns": "10.0.0.53", "bad": label, "web": "10.0.0.80"]), hostAddresses: own)
    #expect(table.problems.count == 1)
    #expect(table.problems.allSatisfy { $0.text.hasPrefix("service bad: ") && $0.text.contains(reason) })
    #expect(table.cluster == LabelTable(file, services: services(["dns": "10.0.0.53", "web": "10.0.0.80"])).cluster)
  }

  @Test("An older service that gets a label does not take the address of a newer one")
  func owners() throws {
    let first = LabelTable(try file(), services: services(["new": "10.0.0.53"]))
    let second = LabelTable(
      try file(), services: services(["old": "10.0.0.53", "new": "10.0.0.53"]), earlier: first.owners)
    #expect(second.cluster == first.cluster)
    #expect(second.problems.map(\.subject) == ["old"])

    var scaled = services(["old": "10.0.0.53", "new": "10.0.0.53"])
    scaled[1].isOff = true
    let third = LabelTable(try file(), services: scaled, earlier: second.owners)
    #expect(third.cluster.virtualRouters.isEmpty && third.owners == first.owners, "also at 0 replicas")
  }

  @Test(
    "A label that is reordered or shortened moves and renames no address",
    arguments: ["10.0.0.62 10.0.0.61 10.0.0.60", "10.0.0.61,10.0.0.62", "10.0.0.60,10.0.0.62"])
  func edits(label: String) throws {
    func places(_ label: String) throws -> Set<String> {
      Set(
        LabelTable(try file(), services: services(["web": label])).cluster.virtualRouters.map {
          "\($0.name) \($0.addresses) \($0.candidates[0])"
        })
    }
    #expect(try places(label).isSubset(of: places("10.0.0.60,10.0.0.61,10.0.0.62")))
  }

  @Test("A refused address changes neither the name nor the node of the next one in its label")
  func refusedNeighbor() throws {
    let tables = try [
      services(["web": "10.0.0.61,10.0.0.54"]), services(["dns": "10.0.0.61", "web": "10.0.0.61,10.0.0.54"]),
    ]
    .map { LabelTable(try file(), services: $0) }
    #expect(tables[0].cluster.virtualRouters[0] == tables[1].cluster.virtualRouters[1])
  }

  @Test("No two addresses have the same VRID, whatever the file and the families have")
  func vrids() throws {
    let file = try file(
      "labels: [10.0.0.10-10.0.0.136/24, 'fd00::100-fd00::17e/64']\nvirtual_routers: [{name: all, vrid: 20, addresses: [10.0.0.9/24]}]"
    )
    let label = try #require(file.labels).addresses.map(\.description).joined(separator: ",")
    let routers = LabelTable(file, services: services(["all": label])).cluster.virtualRouters
    #expect(Set(routers.map(\.vrid)).count == 255 && Set(routers.map(\.name)).count == 255)
  }

  @Test("An IPv6 address needs one on each manager, from its node label")
  func managersWithIPv6() throws {
    func table(_ addresses: String...) throws -> LabelTable {
      let managers = zip(["a", "b"], addresses).map { SwarmManager(id: $0, hostName: $0, address: $1, joined: $0) }
      let text = try #require(DaemonArguments(ranges: ["fd00::50-fd00::5f/64"])).fileText
      return LabelTable(
        try ClusterFile.parse(text: text, fileName: "f", managers: managers).get(),
        services: services(["dns": "fd00::53"]))
    }
    #expect(try table("10.0.0.1").problems.first?.sentence.contains("vipd.address=IPV4,IPV6") == true)
    let withNewManager = try table("10.0.0.1,fd00::1", "10.0.0.2")
    #expect(orders(in: withNewManager.cluster) == ["a"] && withNewManager.problems.count == 1)
  }

  @Test(
    "An invalid range in `labels` is an error",
    arguments: [
      ("10.0.0.0/24", "must be a range"), ("10.0.0.0-10.0.0.9/24", "must be a range"),
      ("10.0.0.9-10.0.0.255/24", "must be a range"),
      ("10.0.0.9-10.0.0.8/24", "must be a range"), ("10.0.0.9-10.0.1.9/16", "must be a range"),
      ("[10.0.0.5-10.0.0.9/24, 10.0.0.9-10.0.0.10/24]", "overlap"), ("'fd00::100-fd00::1ff/64'", "255 are allowed"),
    ])
  func badRanges(range: String, message: String) {
    let diagnostics = ClusterFile.parse(text: Self.nodes + "labels: \(range)", fileName: "f").diagnostics
    #expect(diagnostics.contains { $0.severity == .error && $0.message.contains(message) })
  }

  @Test("The daemon's arguments become a cluster file with the same settings")
  func roundTrips() throws {
    let line = "vipd --nodes 10.0.0.1,10.0.0.2 --labels 10.0.0.53/24 --interval 2s --listen 0.0.0.0:9112"
    let arguments = try #require(DaemonArguments(description: line))
    #expect(arguments.description == line)
    let cluster = try ClusterFile.parse(text: arguments.fileText, fileName: "f").get()
    #expect(cluster.nodes.map(\.name.rawValue) == ["10.0.0.1", "10.0.0.2"])
    #expect(cluster.labels?.ranges.map(\.description) == ["10.0.0.53/24"])
    #expect(cluster.labels?.interval?.centiseconds == 200)
    #expect(cluster.control.listen?.description == "0.0.0.0:9112")
  }

  @Test("A file with `labels` is the same after it is written and read")
  func labelsRoundTrip() throws {
    let labels = try file("labels: {range: 10.0.0.50-10.0.0.59/24, interval: 1s}")
    #expect(try ClusterFile.parse(text: labels.fileText, fileName: "f").get() == labels)
  }

  // MARK: Spreading

  @Test("Addresses are spread evenly, also after the failure of any node", arguments: 2...5, 1...12)
  func evenly(nodes: Int, count: Int) {
    for start in 0..<nodes * 2 {
      let orders = spread(start..<start + count, over: Array(0..<nodes))
      #expect(orders.allSatisfy { $0.sorted() == Array(0..<nodes) })
      for failed in -1..<nodes {
        let holders = orders.map { order in order.first { $0 != failed } }
        let loads = (0..<nodes).filter { $0 != failed }.map { node in holders.count { $0 == node } }
        #expect(loads.max()! - loads.min()! <= 1, "\(orders) without \(failed)")
      }
    }
  }

  @Test("Services with consecutive addresses take the nodes in turn, and none moves because of another one")
  func services() throws {
    let all = services(["s0": "10.0.0.54", "s1": "10.0.0.55", "s2": "10.0.0.56", "s3": "10.0.0.57"])
    let usual = orders(in: LabelTable(try file(), services: all).cluster)
    #expect(usual == ["abc", "bca", "cab", "acb"])
    #expect(orders(in: LabelTable(try file(), services: Array(all[1...])).cluster) == Array(usual[1...]))
  }

  @Test("Nodes that see an address in different labels agree on its name, its VRID, and its order of nodes")
  func differentLabels() throws {
    let alone = LabelTable(try file(), services: services(["pihole1": "10.0.0.57"])).cluster.virtualRouters[0]
    let amongOthers = LabelTable(try file(), services: services(["pihole2": "10.0.0.54,10.0.0.57,10.0.0.60"]))
      .cluster.virtualRouters[1]
    #expect(alone.name == amongOthers.name)
    #expect(alone.vrid == amongOthers.vrid)
    #expect(alone.candidates == amongOthers.candidates)
  }

  @Test(
    "The label for `verify` is a port or a URL",
    arguments: [
      ("443", 443), ("https://example.com/ping", 443), ("http://example.com:81/", 81), ("0", nil), ("yes", nil),
    ] as [(String, UInt16?)])
  func verify(value: String, port: UInt16?) throws {
    let service = LabeledService(name: "web", labels: ["vipd.address": "10.0.0.80", "vipd.verify": value], created: "")
    let table = LabelTable(try file(), services: [service])
    #expect(table.cluster.verification(of: table.cluster.virtualRouters[0])?.check.port == port)
    #expect(table.problems.isEmpty == (port != nil))
  }

  @Test(
    "A misspelled label gets a hint, and those of other programs get none",
    arguments: [
      ("vipd.adress", "did you mean vipd.address?"), ("vip.address", "did you mean vipd.address?"),
      ("VIPD_ADDRESS", "did you mean vipd.address?"),
      ("vipd.ip", "vipd reads vipd.address, vipd.connections and vipd.verify"),
      ("vipd.address", nil), ("ip.address", nil), ("version", nil),
    ] as [(String, String?)])
  func misspellings(key: String, advice: String?) {
    #expect(LabeledService.misspelling(among: [key], of: "web")?.fix.advice == advice)
  }

  @Test("`spread: true` spreads the file's virtual routers, except those with their own nodes")
  func key() throws {
    let routers = (1...4).map {
      "{name: r\($0), vrid: \($0), addresses: [10.0.0.1\($0)/24]\($0 == 2 ? ", nodes: [c, b]" : "")}"
    }
    let spreading = try file("spread: true\nvirtual_routers: [\(routers.joined(separator: ", "))]")
    #expect(orders(in: spreading) == ["abc", "cb", "bca", "cab"])
    #expect(try ClusterFile.parse(text: spreading.fileText, fileName: "f").get() == spreading)
  }
}
