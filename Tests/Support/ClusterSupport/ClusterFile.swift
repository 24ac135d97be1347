import Testbed

/// The cluster file of a test, with a parameter for each setting that tests change and defaults for the rest.
struct ClusterFile: Sendable {
  /// In the order of the nodes. With nil, the file has no priorities.
  var priorities: [Int]? = [200, 150, 100]
  /// One line for each tracker: `docker: {process: dockerd, weight: -60}`.
  var trackers: [String] = []
  var routers = [Router()]

  struct Router: Sendable {
    var name = "ingress"
    var vrid = 12
    var addresses = ["10.0.10.39/24"]
    /// Nil for the default.
    var interval: String?
    var track: [String] = []
    /// More keys, for example `preempt: false`.
    var more: [String] = []

    fileprivate var line: String {
      let keys = [
        "name: \(name)", "vrid: \(vrid)", "addresses: [\(addresses.map(Self.quoted).joined(separator: ", "))]",
        interval.map { "interval: \($0)" }, "track: [\(track.joined(separator: ", "))]",
      ]
      return "  - {\((keys.compactMap(\.self) + more).joined(separator: ", "))}"
    }

    /// IPv6 addresses need quotes in YAML because of their colons. Mappings must not have any.
    private static func quoted(_ address: String) -> String { address.hasPrefix("{") ? address : "\"\(address)\"" }
  }

  /// - Parameter trackers: for each name, the key of its kind and a weight.
  init(
    interval: String? = nil, addresses: [String] = ["10.0.10.39/24"], trackers: KeyValuePairs<String, String> = [:],
    more: [String] = []
  ) {
    self.trackers = trackers.map { "\($0.key): {\($0.value)}" }
    routers[0].interval = interval
    routers[0].addresses = addresses
    routers[0].track = trackers.map(\.key)
    routers[0].more = more
  }

  /// The same with `connections: keep`. Without that, a request can break if it is under way during a planned move.
  var keepingConnections: ClusterFile {
    var file = self
    for index in routers.indices { file.routers[index].more.append("connections: keep") }
    return file
  }

  /// The text of the file. Each node uses the first address of each family on its first interface.
  func text(for layout: TestbedLayout) -> String {
    var lines = ["cluster: system-test", "nodes:"]
    for (index, node) in layout.nodes.enumerated() {
      let all = (node.interfaces.first?.addresses ?? []).map { String($0.prefix { $0 != "/" }) }
      let own = [all.first { !$0.contains(":") }, all.first { $0.contains(":") }].compactMap(\.self)
      let priority = priorities.map { ", priority: \($0[index])" } ?? ""
      lines.append("  - {name: \(node.name), address: [\(own.map { "\"\($0)\"" }.joined(separator: ", "))]\(priority)}")
    }
    if !trackers.isEmpty { lines += ["trackers:"] + trackers.map { "  \($0)" } }
    lines += ["virtual_routers:"] + routers.map(\.line)
    return lines.joined(separator: "\n") + "\n"
  }
}

extension ClusterFile {
  /// In descending order. No node can hold .105, only n1 can hold .107, and .101 has `verify`.
  static let elevenAddresses = {
    var file = ClusterFile()
    file.trackers = [
      "postfix: {tcp: 25, weight: 0}", "proxy: {tcp: 80, timeout: 10s}",
      "disk: {file: /run/disk, weight: 0, nodes: [n2, n3]}",
    ]
    file.routers = (97...107).reversed().map { number in
      let track = [105: "postfix", 107: "disk"][number] ?? "proxy"
      return ClusterFile.Router(
        name: "site\(number)", vrid: number, addresses: ["10.0.10.\(number == 100 ? 96 : number)/24"], track: [track],
        more: number == 101 ? ["verify: {tcp: 80}"] : [])
    }
    return file.text(for: .lan())
  }()
}
