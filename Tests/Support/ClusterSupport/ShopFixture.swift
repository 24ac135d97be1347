import FoundationEssentials
import Testbed
import Testing

/// A cluster of three web servers with two addresses, and what its admin reads.
enum ShopFixture {
  static let file = """
    cluster: shop
    nodes: [{name: web1, address: 10.0.10.31}, {name: web2, address: 10.0.10.32}, {name: web3, address: 10.0.10.33}]
    trackers: {proxy: {tcp: 80, interval: 200ms, timeout: 10s}}
    virtual_routers:
      - {name: ingress, vrid: 12, addresses: [10.0.10.39/24], track: [proxy]}
      - {name: mail, vrid: 13, addresses: [10.0.10.40/24]}

    """

  static let layout = {
    var layout = TestbedLayout.lan()
    for index in layout.nodes.indices { layout.nodes[index].name = "web\(index + 1)" }
    return layout
  }()

  /// For a reader who knows nothing else: `VIPD_SCREENS=DIRECTORY` gets each first screen.
  private static let screens = ProcessInfo.processInfo.environment["VIPD_SCREENS"]

  static func vipctl(_ words: String..., on node: String, _ cluster: Cluster) throws -> CommandResult {
    try cluster[node].run(Programs.beside("vipctl"), words)
  }

  /// Waits until the status of a node has these texts, and none of the others. The page must say the same.
  static func read(
    _ situation: String, on node: String, _ texts: [String], not others: [String] = [], probe code: Int32,
    _ cluster: Cluster, _ browser: Browser? = nil
  ) async throws {
    var page = ""
    try await eventually("\(situation): \(node) says \(texts), not \(page)") {
      page = try vipctl("status", on: node, cluster).output.screenWords
      return texts.allSatisfy { page.contains($0.screenWords) } && !others.contains { page.contains($0.screenWords) }
    }
    let probe = try vipctl("probe", "--timeout", "60s", on: node, cluster)
    #expect(probe.status == .exited(code), "\(situation): \(probe.output)")
    if let browser {
      try await eventually("\(situation): the page says \(texts[0])") {
        // The page has a node's name as the title of its card, and sets commands in another font.
        try browser.text().screenWords.contains(texts[0].replacing(/^web\d: |`/, with: "").screenWords)
      }
    }
    guard let screens else { return }
    let screen = try vipctl("status", on: node, cluster).output
    try Data(screen.utf8).write(to: URL(filePath: "\(screens)/\(situation).txt"))
  }
}

extension String {
  /// Its words with one space between them: lines may be wrapped anywhere. The time since a move is a star.
  var screenWords: String {
    split(whereSeparator: \.isWhitespace).joined(separator: " ")
      .replacing(/(\d+(\.\d+)? (ms|s|min|h) ?)+(?=web|none)/, with: "* ")
  }
}
