// The options for connecting to vipd.

import ArgumentParser
import HTTPClient

struct DaemonOptions: ParsableArguments {
  static let standardSocket = "/run/vipd/vipd.sock"

  @Option(
    help: ArgumentHelp(
      "The path of vipd's control socket.",
      discussion: "Default: the environment variable VIPD_SOCKET, or \(DaemonOptions.standardSocket).",
      valueName: "path"))
  var control: String?

  @Option(
    help: ArgumentHelp(
      "Connect over TCP instead, read-only: http://127.0.0.1:9112.",
      discussion: "This is the address in the cluster file's control.listen.", valueName: "url"))
  var url: ServiceEndpoint?

  @Option(help: ArgumentHelp("Time out after this many seconds.", valueName: "seconds"))
  var timeout: Double = 2

  mutating func validate() throws {
    guard control == nil || url == nil else { throw ValidationError("give either --control or --url, not both") }
    guard (0.001...86_400).contains(timeout) else {
      throw ValidationError("--timeout \(timeout): give a number of seconds above 0, such as 2 or 0.5")
    }
  }

  var client: ControlClient {
    let endpoint = url ?? .unix(path: control ?? Terminal.variable("VIPD_SOCKET") ?? Self.standardSocket)
    return ControlClient(endpoint: endpoint, timeout: .milliseconds(Int64(timeout * 1000)))
  }
}

extension ServiceEndpoint: ExpressibleByArgument {
  /// Reads `http://host` and `http://host:port`, with or without a slash at the end. IPv6 addresses are in brackets.
  public init?(argument: String) {
    guard let url = argument.wholeMatch(of: #/http://(?:\[([^\]/?#@]+)\]|([^:/?#@\[\]]+))(?::(\d+))?/?/#),
      let port = UInt16(url.3 ?? "9112"), port > 0, let host = url.1 ?? url.2
    else { return nil }
    self = .tcp(host: String(host), port: port)
  }
}
