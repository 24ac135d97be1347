import Testbed

/// An HTTP server on port 81 in place of ntfy or Slack. It fails while its host has the file /run/down or /run/hung.
struct AlertReceiver {
  private static let server = #"""
    import http.server, os, socketserver, time
    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_): pass
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            if os.path.exists("/run/hung"): return time.sleep(60)
            if os.path.exists("/run/down"): return self.send_error(503)
            print(self.path, body, flush=True)
            self.send_response(204)
            self.end_headers()
    socketserver.ThreadingTCPServer(("", 81), Handler).serve_forever()
    """#

  private let process: NodeProcess

  init(on host: TestbedNode) throws { process = try host.spawn("/usr/bin/python3", ["-c", Self.server]) }

  /// The path and the body of each request that has succeeded, the oldest first.
  var messages: [Substring] { process.log.split(separator: "\n").filter { $0.hasPrefix("/") } }
}
