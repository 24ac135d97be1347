import FoundationEssentials
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The live page in a real browser: what a person sees during a failover.
@Suite(
  "The live page", .secondTier, .runsClusters, .printsDaemonLogs,
  .disabled(if: Browser.isUnavailable, "Ubuntu has browsers only as snaps"))
struct LivePageTests {
  private static let layout = {
    var layout = TestbedLayout.lan()
    for index in layout.nodes.indices {
      layout.nodes[index].name = "swarm\(index + 1)"
      layout.nodes[index].interfaces[0].addresses = ["192.168.20.\(31 + index)/24"]
    }
    return layout
  }()

  /// Waits until the page shows all these texts.
  private func see(_ texts: String..., in browser: Browser) async throws {
    var seen = ""
    try await eventually("the page shows \(texts.filter { !seen.contains($0) }), not only:\n\(seen)") {
      seen = try browser.text()
      return texts.allSatisfy(seen.contains)
    }
  }

  /// Waits until the card of a node shows all these texts.
  private func see(_ texts: String..., on node: String, in browser: Browser) async throws {
    var seen = ""
    try await eventually("the card of \(node) shows \(texts), not only:\n\(seen)") {
      seen = try browser.run("return document.getElementById('node-\(node)')?.innerText ?? ''")
      return texts.allSatisfy(seen.contains)
    }
    #expect(try !browser.text().contains("`"))
  }

  /// For the documentation: `VIPD_SCREENSHOTS=Packaging/Documentation/pictures Tests/run integration browser`.
  private let screenshots = ProcessInfo.processInfo.environment["VIPD_SCREENSHOTS"]

  private func record(_ name: String, _ browser: Browser) throws {
    guard let screenshots else { return }
    try browser.screenshot().write(to: URL(filePath: "\(screenshots)/\(name).png"))
  }

  /// Makes the bars of the timeline long enough to look at.
  private func dwell() async throws {
    if screenshots != nil { try await Task.sleep(for: .seconds(14)) }
  }

  @Test("The holder's host dies and returns: a Backup's page shows each step and its reason")
  func failover() async throws {
    try await Cluster.with(text: DocumentationPage.swarmExample(), on: Self.layout, daemons: false) { cluster in
      for node in cluster.testbed.nodes { try await node.startStubsOfSwarmExample() }
      try cluster.startAll()
      try await cluster.holder(of: "main", is: "swarm1")
      let browser = try await Browser(on: cluster["swarm3"])
      try browser.open("http://127.0.0.1:9112/")
      try await see(
        "as swarm3 sees it", "✓ OK, 192.168.20.39 is reachable from swarm2 and swarm3", " → swarm1\n", in: browser)
      try await see("192.168.20.39\nholder for", "✓ dockerd", "✓ membership", "✓ traefik", on: "swarm1", in: browser)
      try await see("192.168.20.39\nnext, ready", on: "swarm2", in: browser)

      try await dwell()
      try cluster.testbed.killHost(cluster["swarm1"])
      try await see(
        "; 192.168.20.39 is reachable from swarm3; swarm2 holds it\nswarm1 needs attention",
        "192.168.20.39: swarm1 → swarm2\nswarm1 stopped answering", in: browser)
      try await see("! no answer", "it stopped answering", on: "swarm1", in: browser)
      try await see("192.168.20.39\nholder for", on: "swarm2", in: browser)
      try await see("192.168.20.39\nnext, ready", on: "swarm3", in: browser)

      try await dwell()
      try cluster.testbed.bootHost(cluster["swarm1"])
      try await cluster["swarm1"].startHTTPService()
      try await cluster["swarm1"].startStubsOfSwarmExample()
      try cluster.start("swarm1")
      try await see(
        "✓ OK",
        "192.168.20.39: swarm2 → swarm1\nswarm1 is ready, and has the higher priority",
        in: browser)
      try await see("192.168.20.39\nholder for", on: "swarm1", in: browser)
      try await dwell()
      try browser.fitPage(width: 960)
      try record("live-page", browser)
      try browser.imitatePhone()
      #expect(try browser.run("return String(document.documentElement.scrollWidth)") == "390", "nothing is cut off")
      try record("live-page-phone", browser)
      #expect(try browser.complaints() == [])
    }
  }

  @Test("Six nodes and eight addresses fit on a laptop's screen, and on three of a phone")
  func size() async throws {
    let nodes = (1...6).map { "{name: n\($0), address: 10.0.10.3\($0)}" }.joined(separator: ", ")
    let routers = (1...8).map { "  - {name: service\($0), vrid: \(40 + $0), addresses: [10.0.10.\(40 + $0)/24]}\n" }
    let text = "cluster: shop\nnodes: [\(nodes)]\nvirtual_routers:\n\(routers.joined())"
    try await Cluster.with(text: text, on: .lan(nodes: 6), services: false) { cluster in
      for number in 1...8 { try await cluster.holder(of: "service\(number)", is: "n1") }
      let browser = try await Browser(on: cluster["n6"])
      try browser.open("http://127.0.0.1:9112/")
      try await see("10.0.10.48\nholder", on: "n1", in: browser)
      try cluster.testbed.killHost(cluster["n1"])
      for number in 1...8 {
        try await see("10.0.10.4\(number)\nholder", on: "n2", in: browser)
        try await see("10.0.10.4\(number)\nnext, ready", on: "n3", in: browser)
      }
      try await see("! WARNING: n1 ", " addresses: n1 → n2", in: browser)
      try browser.resize(width: 1440, height: 900)
      let laptop = try #require(Int(try browser.run("return String(document.documentElement.scrollHeight)")))
      #expect(laptop <= 900, "\((try? browser.text()) ?? "")")
      try browser.imitatePhone()
      let phone = try #require(Int(try browser.run("return String(document.documentElement.scrollHeight)")))
      #expect(phone <= 3 * 844)
    }
  }

  @Test("With eleven addresses, the page marks what is not held, has no successor, or is unreachable, in even columns")
  func elevenAddresses() async throws {
    try await Cluster.with(text: ClusterFile.elevenAddresses) { cluster in
      let browser = try await Browser(on: cluster["n2"])
      try browser.open("http://127.0.0.1:9112/")
      try browser.resize(width: 1280, height: 1000)
      try await see("reachable", "! no successor", on: "n1", in: browser)
      try await dwell()
      try cluster["n1"].filterInput("tcp dport 80 drop")
      try await see("✗ holder, unreachable", on: "n1", in: browser)
      #expect(try browser.run("return String(document.querySelectorAll('rect.unreachable').length)") != "0")
      try cluster["n1"].openInput()
      try await see("10.0.10.101: unreachable for ", in: browser)

      #expect(try browser.run("return String(document.querySelectorAll('rect.none').length)") == "1")
      let columns =
        "return String(new Set([...document.querySelectorAll('.cause')].map(cause => cause.offsetLeft)).size)"
      #expect(try browser.run(columns) == "1")
      try await dwell()
      try record("live-page-eleven", browser)
      #expect(try browser.complaints() == [])
    }
  }

  /// The last proxy dies, and starts again. The address does not move, and the timeline must still show the outage.
  private func outage(of proxy: NodeProcess, _ cluster: Cluster, _ browser: Browser) async throws {
    let redBars = "return String(document.querySelectorAll('rect.unhealthy').length)"
    try await dwell()
    proxy.kill()
    try await see(
      "✗ CRITICAL: 10.0.10.39 is unhealthy", "stayed on n1\nunhealthy: proxy fails", in: browser)
    try await see("✗ holder, unhealthy", on: "n1", in: browser)
    try await dwell()
    try browser.fitPage(width: 960)
    try record("live-page-outage", browser)
    try await cluster["n1"].startHTTPService()
    try await see("! WARNING: the health check proxy fails on n2", "stayed on n1\nhealthy again", in: browser)
    #expect(try browser.run(redBars) != "0")
    try await cluster.wait(until: "n3 knows of the outage") {
      try cluster["n3"].run(Programs.beside("vipctl"), ["history"]).output.contains(
        "unhealthy: proxy fails")
    }
  }

  /// An error in the page's own script must not be blamed on the node, and must not stop the updates.
  private func drawingError(in browser: Browser) async throws {
    _ = try browser.run("document.createElementNS = () => { throw new Error('no SVG') }; load(); return ''")
    try await see("✗ PAGE ERROR", "Error: no SVG", in: browser)
    _ = try browser.run("delete document.createElementNS; load(); return ''")
    try await see("! WARNING", in: browser)
  }

  /// Whether an event makes the page load the status. A real event could not be told from the page's polling.
  private func loads(after kind: ControlEvent.Kind, in browser: Browser) throws -> Bool {
    // During a load, the page only notes that it needs another one.
    let dispatch = "events.dispatchEvent(new Event('\(kind.rawValue)'))"
    return try browser.run("load(); isOutdated = false; \(dispatch); return String(isOutdated)") == "true"
  }

  @Test("Dead proxies are shown with the reason, the keyboard changes the period, and a stopped vipd is obvious")
  func details() async throws {
    let file = ClusterFile(trackers: ["proxy": "tcp: 80"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      var proxies: [NodeProcess] = []
      for node in cluster.testbed.nodes { proxies.append(try await node.startHTTPService()) }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      let browser = try await Browser(on: cluster["n1"])
      try browser.open("http://127.0.0.1:9112/")
      try await see("next, ready", on: "n2", in: browser)
      proxies[1].kill()
      proxies[2].kill()
      try await see("! a check fails", "next, not ready: proxy fails", "✗ proxy: ", on: "n2", in: browser)
      try await see("✓ healthy", on: "n1", in: browser)
      try await outage(of: proxies[0], cluster, browser)

      // Tab, then the arrow down.
      try browser.press("\\uE004", "\\uE015")
      #expect(try browser.run("return document.activeElement.selectedOptions[0].text") == "10 minutes")

      #expect(try cluster["n3"].run(Programs.beside("vipctl"), ["drain"]).status.isSuccess)
      try await see("drained by an admin (vipctl resume there when its maintenance is over)", on: "n3", in: browser)

      #expect(try loads(after: .hook, in: browser))
      #expect(try !loads(after: .init(rawValue: "unknown"), in: browser))
      try await drawingError(in: browser)

      try await cluster.stop("n1")
      try await see("✗ NO ANSWER from this node", "Open the page of another node:\nn2, 10.0.10.32", in: browser)
    }
  }
}
