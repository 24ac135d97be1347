import Testbed

/// A client of the application behind Traefik: each second, it starts ten requests, two streams that last four seconds,
/// and two connections that are idle for three seconds and then need a response from Traefik itself.
struct ProxyClient {
  struct Losses: Equatable {
    var requests = 0
    var streams = 0
    var idleConnections = 0
  }

  /// Prints a line for each result. After SIGTERM, it waits for what is under way.
  private static let program = #"""
    import http.client, itertools, os, signal, sys, threading, time
    def fetch(kind, path, expected, delay=0):
        try:
            connection = http.client.HTTPConnection(sys.argv[1], timeout=10)
            connection.connect()
            time.sleep(delay)
            connection.request("GET", path)
            body = connection.getresponse().read()
            result = "served" if expected in body else f"lost {body}"
        except Exception as error:
            result = f"lost {error!r}"
        os.write(1, f"{time.strftime('%T')} {kind} {result}\n".encode())
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    for step in itertools.count():
        threading.Thread(target=fetch, args=("request", "/", b"Hostname")).start()
        if step % 5 == 0: threading.Thread(target=fetch, args=("stream", "/cgi-bin/stream", b"end")).start()
        if step % 5 == 2: threading.Thread(target=fetch, args=("idle", "/ping", b"", 3)).start()
        time.sleep(0.1)
    """#

  private let process: NodeProcess

  /// Returns when the first stream has ended.
  init(on host: TestbedNode, to address: String) async throws {
    process = try host.spawn("/usr/bin/python3", ["-c", Self.program, address])
    try await eventually("a stream is served: \(failures)") { process.log.contains("stream served") }
  }

  /// A line for each lost request or stream.
  var failures: String { process.log.split(separator: "\n").filter { !$0.hasSuffix("served") }.joined(separator: "\n") }

  /// Waits until all results of about two seconds in a row are good.
  func awaitService() async throws {
    let known = process.log.split(separator: "\n").count
    try await eventually(within: .seconds(60), "clients are served again: \(failures)") {
      let latest = process.log.split(separator: "\n").dropFirst(known).suffix(25)
      return latest.count { $0.hasSuffix("served") } == 25
    }
  }

  func finish() async throws -> Losses {
    process.terminate()
    try await process.wait()
    return Losses(
      requests: failures.ranges(of: "request lost").count, streams: failures.ranges(of: "stream lost").count,
      idleConnections: failures.ranges(of: "idle lost").count)
  }
}
