import ControlAPI
import Daemon
import Glibc
import Logging
import Status
import TextOutput

/// The control server on a Unix socket. Each input is what one client sends. The server must respond with HTTP or not
/// at all, and must keep answering other clients.
enum ControlTarget: FuzzTarget {
  static let name = "control"

  static let words = [
    "GET ", "HEAD ", "POST ", "CONNECT ", "/v1/status", "/v1/history", "/v1/events", "/v1/reload", "/v1/drain",
    "/v1/resume",
    "/metrics", "/healthz", "?pretty", "?for=30", "&force=true", " HTTP/1.1\r\n", " HTTP/1.0\r\n",
    "\r\n\r\n",
    "Content-Length: ", "Transfer-Encoding: chunked", "Connection: keep-alive", "Connection: close", "Upgrade: h2c",
    "Expect: 100-continue", "Last-Event-ID: ", "Host: vipd", "0\r\n\r\n",
  ]

  static var seeds: [[UInt8]] {
    [
      "GET / HTTP/1.1\r\nHost: vipd\r\n\r\n", "GET /v1/status?pretty HTTP/1.0\r\n\r\n",
      "HEAD /metrics HTTP/1.1\r\n\r\n",
      "GET /v1/events HTTP/1.1\r\nLast-Event-ID: 3\r\n\r\n", "POST /v1/drain?for=30&force=true HTTP/1.1\r\n\r\n",
      "POST /v1/reload HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}",
      "POST /v1/resume HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
      "GET /healthz HTTP/1.1\r\n\r\nGET /v1/history HTTP/1.1\r\nConnection: close\r\n\r\n",
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    ].map { Array($0.utf8) }
  }

  static func check(_ input: [UInt8]) throws(Violation) {
    let answer = try client.ask(input)
    try require(answer.isEmpty || answer.starts(with: Array("HTTP/1.".utf8)), "the response is \(answer.prefix(40))")
    asked += 1
    guard asked.isMultiple(of: 50) || answer.isEmpty else { return }
    // The timeout is long enough for a busy machine.
    let health = try client.ask(
      Array("GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n".utf8), timeout: .seconds(60))
    try require(health.starts(with: Array("HTTP/1.1 200 ".utf8)), "another client gets \(health.prefix(40))")
  }

  /// Safe, because libFuzzer uses one thread.
  private nonisolated(unsafe) static var asked = 0
  private static let client = Client()
}

/// The server, and a client that connects to it for each input.
private struct Client {
  private let path = "/tmp/vipd-fuzz-\(getpid()).sock"
  private let server: ControlServer

  init() {
    do {
      let logger = Logger(label: "fuzz") { _ in SwiftLogNoOpLogHandler() }
      let socket = try ControlSocket.bind(path: path)
      server = try ControlServer(socket: socket, source: FittestDaemon(), logger: logger)
    } catch {
      fatalError("\(error)")
    }
    // The socket file must stay: each input opens a new connection.
    atexit { unlink("/tmp/vipd-fuzz-\(getpid()).sock") }
  }

  /// Sends the bytes and closes that direction. Returns what arrives until the server closes the connection or starts an event
  /// stream.
  ///
  /// - Parameter timeout: for each part of the response. If the request is incomplete, the server may keep the connection open
  ///   until the request times out.
  func ask(_ bytes: [UInt8], timeout: Duration = .seconds(2)) throws(Violation) -> [UInt8] {
    let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
    defer { close(descriptor) }
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    let connected = withUnsafePointer(to: address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    try require(connected == 0, "cannot connect: \(String(cString: strerror(errno)))")
    _ = send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL))
    shutdown(descriptor, Int32(SHUT_WR))
    var answer: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 16384)
    var waiting = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    while true {
      let ready = poll(&waiting, 1, Int32(timeout / .milliseconds(1)))
      // libFuzzer's timer interrupts poll(2) every few seconds.
      if ready < 0, errno == EINTR { continue }
      guard ready == 1 else { return answer }
      let count = recv(descriptor, &chunk, chunk.count, 0)
      guard count > 0 else { return answer }
      answer += chunk[..<count]
      if String(decoding: answer.suffix(1024), as: UTF8.self).contains("text/event-stream") { return answer }
    }
  }
}

/// Accepts every command.
struct FittestDaemon: ControlSource {
  let events = EventBroadcaster()

  func requestRecheck() {}

  func readout() async -> Readout {
    let text = #"""
      {"cluster": "c", "node": "n", "version": "v", "uptime_seconds": 1, "virtual_routers": [], "trackers": [], "peers": [],
       "health": {"healthy": true, "problems": []}, "unknown_senders": [], "hooks": [], "nodes": [], "silences": [],
       "address_conflicts": [], "pid": 1, "clock": {"steps": 0, "last_step_seconds": null, "since_last_step_seconds": null},
       "summary": {"level": "ok", "verdict": "", "problems": [], "addresses": []},
       "configuration": {"file": "f", "digest": "d", "loaded_seconds": 1},
       "freshness": {"requested_at": null, "rechecked_at": {}, "probed_at": {},
         "max_regular_age_seconds": 1, "files_examined_at": 1},
       "connections": {"open": 0, "old": 0, "oldest": [], "keeping": false, "old_elsewhere": {}, "abandoned": 0,
                       "resets": 0, "ignored": []},
       "timer_delay": {"timers": 0, "max_seconds": 0, "last_seconds": 0, "sum_seconds": 0, "buckets": []},
       "strays": {"discarded": {}, "unexamined": 0, "malformed_claims": {}, "unsigned": 0}}
      """#
    do {
      return (try JSON.decode(NodeStatus.self, from: text.utf8), HistoryLog(), .fixed("d"))
    } catch {
      fatalError("\(error)")
    }
  }

  func execute(_ command: ControlCommand) async -> ControlConfirmation { .init("done") }
}
