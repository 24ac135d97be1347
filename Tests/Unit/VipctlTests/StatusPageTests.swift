import HTTPClient
import NetworkTypes
import ProblemTypes
import Testing
import TextOutput

@testable import ControlTool
@testable import Status

/// The exact status page in common situations.
@Suite struct StatusPageTests {
  @Test("At 80 columns, a move takes two lines, and nothing is cut off")
  func history() {
    let move = HistoryEntry(
      time: "2026-12-26T03:00:12.000Z", virtualRouter: "ingress", kind: .move(from: "swarm1", to: "swarm2"),
      cause: "proxy failed on swarm1: web_traefik is not running here: Exited (137)",
      addresses: [IPAddress("10.0.10.39")!])
    let now = (Duration(timestamp: move.time) ?? .zero) + .seconds(385)
    let page = MovesPage(moves: [move], now: now).text(width: 80, TextStyle(isColored: false))
    #expect(
      page == """
        TIME (UTC)           AGO         ADDRESS     MOVE
        2026-12-26 03:00:12  6 min 25 s  10.0.10.39  swarm1 → swarm2
          proxy failed on swarm1: web_traefik is not running here: Exited (137)

        """)
  }

  private static func page(_ status: NodeStatus, width: Int = 80, isColored: Bool = false) -> String {
    let style = TextStyle(isColored: isColored)
    return OverviewPage(status: status.summarized, width: width, style: style).text + "\n"
      + DetailsPage(status: status, width: width, style: style).text
  }

  @Test("The page of a healthy holder says OK")
  func allIsWell() {
    #expect(
      Self.page(.fine) == """
        swarm-prod: OK, 2 addresses are held  (as swarm1 sees it)

        ADDRESS      NAME     ON      SINCE       NEXT
        10.0.10.39   ingress  swarm1  4 min 11 s  swarm2, ready
        203.0.113.9  ingress  swarm1  4 min 11 s  swarm2, ready

        swarm1: vipd 0.1.0, up 4 min 12 s; /etc/vipd/vipd.yaml loaded 4 min 12 s ago

        VIRTUAL ROUTER  STATE   SINCE       HOLDER     PRIORITY
        ingress         ACTIVE  4 min 11 s  this node  200
          why: no other node has advertised a higher priority
          installed: 10.0.10.39/24, 203.0.113.9/28 on eth1
          VRID 12, IPv4 on eth0

        TRACKER  KIND     STATE  SINCE       WEIGHT  DETAIL
        docker   process  up     4 min 12 s  −120    pid 812
        proxy    script   up     4 min 10 s  −120    exit status 0

        PEER    ADDRESS     LAST ADVERTISEMENT
        swarm2  10.0.10.32  never
        swarm3  10.0.10.33  3 min 21 s ago, priority 0

        """)
  }

  @Test("After a failover, the page shows the failed check and the new holder")
  func failedOver() {
    #expect(
      Self.page(.failedOver) == """
        swarm-prod: WARNING: the health check fails on swarm1; 2 addresses are in an
        unknown state; swarm2 holds them; no standby is ready
          (as swarm1 sees it)
          swarm1: docker fails: no process of the name dockerd

        ADDRESS      NAME     ON      SINCE  NEXT
        10.0.10.39   ingress  swarm2  –      swarm1, not ready: docker fails
        203.0.113.9  ingress  swarm2  –      swarm1, not ready: docker fails

        swarm1: vipd 0.1.0, up 4 min 12 s; /etc/vipd/vipd.yaml loaded 4 min 12 s ago

        VIRTUAL ROUTER  STATE   SINCE   HOLDER        PRIORITY
        ingress         backup  9.87 s  swarm2 (150)  80 (200 − 120 docker)
          why backup: swarm2 advertises priority 150, which is above 80
          not here: 10.0.10.39/24, 203.0.113.9/28 on eth1
          VRID 12, IPv4 on eth0
          discarded: 12 peer, 3 ttl

        TRACKER  KIND     STATE  SINCE       WEIGHT  DETAIL
        docker   process  DOWN   10.2 s      −120    no process of the name dockerd
        proxy    script   up     4 min 10 s  −120    exit status 0

        PEER    ADDRESS     LAST ADVERTISEMENT
        swarm2  10.0.10.32  430 ms ago, priority 150, checksum pseudo_header
        swarm3  10.0.10.33  3 min 21 s ago, priority 0

        """)
  }

  @Test("The overview says why a better node does not take over", arguments: [(150, true), (200, false)])
  func waiting(holderPriority: Int, isShown: Bool) {
    var status = NodeStatus.fine
    status.virtualRouters[0].state = .backup
    status.virtualRouters[0].reason = "it has failed 2 times"
    status.virtualRouters[0].activeRouter = HolderStatus(
      node: "swarm2", address: "10.0.10.32", priority: holderPriority)
    let text = OverviewPage(status: status.summarized, width: 80, style: .plain).text
    #expect(text.contains("\ningress: it has failed 2 times\n") == isShown, "\(text)")
  }

  @Test("If an interface is missing, the page says CRITICAL and why")
  func interfaceMissing() {
    #expect(
      Self.page(.interfaceMissing) == """
        swarm-prod: CRITICAL: fd10::39 is not held: its holder lacks it
          (as swarm1 sees it)
          10.0.10.39: swarm1 holds it, but fd10::39/64 is not on the host: cannot be
            added: operation not permitted (needs CAP_NET_ADMIN)
          swarm1: ingress (ipv4) does not participate: no interface holds 10.0.10.31:
            plug it in, or correct the node's address
          swarm1: ingress: fd10::39/64 is not installed
          swarm1: proxy fails: exit status 1
          swarm1: the last reload was rejected: vipd.yaml:3:5: unknown key "nods"; did
            you mean "nodes"?
          swarm1: the last reload was rejected: vipd.yaml:9:1: no addresses

        ADDRESS      NAME     ON      SINCE  NEXT
        10.0.10.39   ingress  swarm1  –      none: swarm2 and swarm3 do not answer
        203.0.113.9  ingress  swarm1  –      none: swarm2 and swarm3 do not answer
        fd10::39     ingress  swarm1  –      none: swarm2 and swarm3 do not answer

        swarm1: vipd 0.1.0, up 4 min 12 s; /etc/vipd/vipd.yaml loaded 4 min 12 s ago

        VIRTUAL ROUTER  STATE       SINCE      HOLDER     PRIORITY
        ingress (IPv4)  initialize  2 h 5 min  unknown    200
          does not participate: no interface holds 10.0.10.31: plug it in, or correct
            the node's address
          not here: 10.0.10.39/24 on eth0, 203.0.113.9/28 on eth1
          VRID 12, IPv4 on no interface
        ingress (IPv6)  ACTIVE      3 d 11 h   this node  210 (200 + 10 docker)
          why: no other node has advertised a higher priority
          installed: fe80::c/64
          NOT INSTALLED: fd10::39/64: cannot be added: operation not permitted (needs
            CAP_NET_ADMIN)
          VRID 12, IPv6 on eth0

        TRACKER  KIND     STATE  SINCE       WEIGHT   DETAIL
        docker   process  up     4 min 12 s  −120     pid 812
        proxy    script   DOWN   1 min 1 s   release  exit status 1
          output: curl: (7) Failed to connect to 127.0.0.1 port 443 [2J after 0 ms:
            Couldn't connect to server

        PEER    ADDRESS     LAST ADVERTISEMENT
        swarm2  10.0.10.32  never
        swarm3  10.0.10.33  3 min 21 s ago, priority 0

        """)
  }

  @Test("Before the first election, the page says STARTING")
  func nothingHeard() {
    #expect(
      Self.page(.nothingHeard) == """
        swarm-prod: STARTING, 10.0.10.39 is not checked yet  (as swarm1 sees it)

        ADDRESS     NAME     ON       SINCE  NEXT
        10.0.10.39  ingress  unknown  –      unknown

        swarm1: vipd 0.1.0, up 1.2 s; /etc/vipd/vipd.yaml loaded 1.2 s ago

        VIRTUAL ROUTER  STATE   SINCE   HOLDER         PRIORITY
        ingress         backup  1.19 s  no node known  200
          why backup: waiting for Active_Down_Interval to pass without an
            advertisement
          not here: 10.0.10.39/24
          VRID 12, IPv4 on eth0

        TRACKER  KIND     STATE    SINCE   WEIGHT   DETAIL
        docker   process  pending  1.19 s  several  not yet known

        PEER    ADDRESS     LAST ADVERTISEMENT
        swarm2  10.0.10.32  never
        swarm3  10.0.10.33  never

        """)
  }

  /// Both families share a line if they have the same state. Otherwise there are two lines.
  @Test func showsFamiliesAsOneWhereTheyAgree() {
    var status = NodeStatus.fine
    var second = status.virtualRouters[0]
    second.family = .ipv6
    second.since = .seconds(251)
    second.addresses = [VirtualAddressStatus(address: "fd10::39/64", installed: true)]
    status.virtualRouters.append(second)
    let page = Self.page(status)
    #expect(page.contains("\nfd10::39     ingress  swarm1  "))
    #expect(page.contains("installed: 10.0.10.39/24, 203.0.113.9/28 on eth1, fd10::39/64\n"))
    #expect(page.contains("VRID 12, IPv4 + IPv6 on eth0"))
    status.virtualRouters[1].effectivePriority = 199
    #expect(Self.page(status).contains("\ningress (IPv6)  ACTIVE"))
  }

  /// Eight addresses fit on a terminal of 24 lines, and a search for one finds everything about it.
  @Test func fitsEightAddresses() {
    var status = NodeStatus.fine
    status.virtualRouters = (1...8).map { number in
      var router = NodeStatus.failedOver.virtualRouters[0]
      router.name = "service\(number)"
      router.addresses = [VirtualAddressStatus(address: "10.0.10.\(40 + number)/24", installed: false)]
      router.activeRouter?.node = number > 5 ? "swarm3" : "swarm2"
      return router
    }
    let lines = OverviewPage(status: status.summarized, width: 80, style: TextStyle(isColored: false)).text.split(
      separator: "\n", omittingEmptySubsequences: false)
    #expect(lines.count < 24)
    #expect(lines.contains { $0.hasPrefix("10.0.10.46  service6  swarm3  ") })
  }

  @Test(arguments: [60, 80, 132])
  func fitsTheTerminal(width: Int) {
    for status in [NodeStatus.fine, .failedOver, .interfaceMissing, .nothingHeard] {
      for line in Self.page(status, width: width).split(separator: "\n") {
        #expect(line.displayWidth <= width, "\(line)")
      }
    }
  }

  @Test func colorsChangeNothingElse() {
    for status in [NodeStatus.fine, .failedOver, .interfaceMissing, .nothingHeard] {
      let colored = Self.page(status, isColored: true)
      #expect(colored.contains("\u{1b}["))
      #expect(colored.replacing(/\u{1b}\[[0-9;]*m/, with: "") == Self.page(status))
    }
  }

  /// Control characters from other programs must not reach the terminal.
  @Test func letsNoControlCharacterThrough() {
    let evil = "\u{1b}[31m\r\n\u{7}\u{9b}2J\u{202e}\u{0}x"
    var status = NodeStatus.interfaceMissing
    status.cluster = evil
    status.node = evil
    status.version = evil
    status.virtualRouters[0].name = evil
    status.virtualRouters[0].reason = evil
    status.virtualRouters[0].interface = evil
    status.virtualRouters[0].discarded = [evil: 1]
    status.virtualRouters[0].addresses[0].address = evil
    status.trackers[1].output = evil
    status.trackers[1].detail = evil
    status.peers[0].node = evil
    status.configuration.rejected = evil
    let text =
      Self.page(status) + ProbeResult(status.summarized).line
      + ControlEvent(time: evil, kind: .address, message: evil).text(TextStyle(isColored: false))
    for scalar in text.unicodeScalars where scalar != "\n" {
      #expect(scalar.properties.generalCategory != .control)
      #expect(scalar != "\u{202e}")
    }
  }

  @Test("Priorities and weights outside their range do not break the page")
  func livesWithAnyNumbers() {
    var status = NodeStatus.failedOver
    status.virtualRouters[0].priority = .min
    status.virtualRouters[0].effectivePriority = .max
    status.virtualRouters[0].adjustments = [.init(tracker: "a", amount: .min), .init(tracker: "b", amount: .max)]
    status.virtualRouters[0].since = .seconds(-5)
    status.trackers[0].weight = .min
    _ = Self.page(status)
    _ = ProbeResult(status.summarized)
    status.virtualRouters[0].priority = 100
    status.virtualRouters[0].effectivePriority = 1
    status.virtualRouters[0].adjustments = [.init(tracker: "docker", amount: -120)]
    #expect(Self.page(status, width: 132).contains("1 (100 − 120 docker, kept within 1–254)"))
  }

  @Test func alignsWideCharacters() {
    var status = NodeStatus.fine
    status.trackers[0].name = "コンテナ"
    status.trackers[1].name = "cafe\u{301}🚀"
    let rows = Self.page(status).split(separator: "\n").filter { $0.contains("process") || $0.contains("script") }
    #expect(
      rows.map(String.init) == [
        "コンテナ  process  up     4 min 12 s  −120    pid 812",
        "cafe\u{301}🚀    script   up     4 min 10 s  −120    exit status 0",
      ])
  }
}

@Suite struct ProbeResultTests {
  @Test func hasTheExitCodesOfAMonitoringPlugin() {
    var warned = NodeStatus.fine
    warned.health = NodeHealth(
      isHealthy: true, problems: [Problem(.blocked, "ingress: swarm2 advertises other addresses")])
    var refused = NodeStatus.fine
    refused.configuration.rejected = "vipd.yaml:1:1: empty"
    let cases: [(NodeStatus, Int32)] = [
      (.fine, 0), (warned, 1), (refused, 1), (.failedOver, 1), (.interfaceMissing, 2), (.nothingHeard, 3),
    ]
    for (status, code) in cases { #expect(ProbeResult(status.summarized).level.rawValue == code) }
  }

  @Test func isOneLineWithPerformanceData() {
    #expect(
      ProbeResult(.fine.summarized).line == """
        VIPD OK - swarm-prod: 2 addresses are held; 10.0.10.39 on swarm1 | 'ingress_ipv4_active'=1;;;0;1 'ingress_ipv4_priority'=200;;;0;255 \
        'ingress_ipv4_transitions'=1c trackers_down=0;;;0;2
        """)
    var status = NodeStatus.fine
    status.virtualRouters[0].name = "a|b'c=d\ne"
    #expect(ProbeResult(status.summarized).line.split(separator: "|").count == 2)
    #expect(!ProbeResult(status.summarized).line.contains("\n"))
  }

  @Test("Without any response, the probe names no cause")
  func silence() {
    let line = ProbeResult(ClientFailure.timeout(.tcp(host: "10.0.10.31", port: 9112), .seconds(2))).line
    #expect(line.hasSuffix("no response within 2 s"))
  }

  @Test func tellsADeadDaemonFromAForbiddenOne() {
    let endpoint = ServiceEndpoint.unix(path: "/run/vipd/vipd.sock")
    #expect(ProbeResult(ClientFailure.unreachable(endpoint, code: 2)).level == .critical)
    #expect(ProbeResult(ClientFailure.timeout(endpoint, .seconds(2))).level == .critical)
    #expect(ProbeResult(ClientFailure.unreachable(endpoint, code: 13)).level == .unknown)
    #expect(ProbeResult(ClientFailure.notVipd(endpoint, "x")).level == .unknown)
  }
}

@Suite struct TextTests {
  @Test(arguments: [
    ("http://127.0.0.1:9112", "127.0.0.1", 9112), ("http://127.0.0.1", "127.0.0.1", 9112),
    ("http://[::1]:80/", "::1", 80), ("http://[::1]", "::1", 9112), ("http://node1:1", "node1", 1),
  ])
  func readsURLs(text: String, host: String, port: UInt16) {
    #expect(ServiceEndpoint(argument: text) == .tcp(host: host, port: port))
  }

  @Test(arguments: [
    "", "127.0.0.1:9112", "https://127.0.0.1", "http://", "http://:1", "http://h:0", "http://h:65536", "http://h:x",
    "http://h/v1/status", "http://u@h", "http://h:1:2x",
  ])
  func refusesOtherURLs(text: String) {
    #expect(ServiceEndpoint(argument: text) == nil)
  }
}
