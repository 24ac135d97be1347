import ArgumentParser
import Configuration
import ConfigurationFiles
import HTTPClient
import HostTools
import NetworkTypes

/// The options for connecting to vipd.
struct DaemonOptions: ParsableArguments {
  static let standardTimeout: Duration = .seconds(2)

  static var timeoutHelp: ArgumentHelp {
    ArgumentHelp(
      "Wait this long for vipd, except for a reload, drain, or move. \(TimeSpan.examples)", valueName: "time")
  }

  @OptionGroup var address: DaemonAddress

  @Option(help: DaemonOptions.timeoutHelp)
  var timeout = TimeSpan(standardTimeout)

  mutating func validate() throws { try timeout.require(atLeast: .milliseconds(1), for: "--timeout") }

  var url: ServiceEndpoint? { address.url }
  var client: ControlClient { ControlClient(endpoint: address.endpoint, timeout: timeout.duration) }

  func client(socketOfFile: @autoclosure () -> String?) -> ControlClient {
    ControlClient(endpoint: address.endpoint(socketOfFile: socketOfFile()), timeout: timeout.duration)
  }
}

/// The options for connecting to vipd with a command that changes something.
struct DaemonCommandOptions: ParsableArguments {
  @Option(help: DaemonAddress.controlHelp)
  var control: String?

  /// vipd refuses commands over TCP. The option is still accepted, because vipd's refusal says what to do instead.
  @Option(help: .hidden)
  var url: ServiceEndpoint?

  @Option(help: DaemonOptions.timeoutHelp)
  var timeout = TimeSpan(DaemonOptions.standardTimeout)

  mutating func validate() throws {
    try DaemonAddress.requireAtMostOne(control: control, url: url)
    try timeout.require(atLeast: .milliseconds(1), for: "--timeout")
  }

  var client: ControlClient {
    let endpoint = url ?? DaemonAddress.socket(control: control, socketOfFile: DaemonAddress.socketOfInstalledFile)
    return ControlClient(endpoint: endpoint, timeout: timeout.duration)
  }
}

/// The options that say where vipd listens.
struct DaemonAddress: ParsableArguments {
  private static let standardSocket: String = ClusterConfiguration.Control.standardSocket

  static var controlHelp: ArgumentHelp {
    ArgumentHelp(
      "The path of vipd's control socket.",
      discussion: "Default: the environment variable VIPD_SOCKET, control.socket in \(ClusterFile.standardPath), or "
        + "\(DaemonAddress.standardSocket).",
      valueName: "path")
  }

  @Option(help: DaemonAddress.controlHelp)
  var control: String?

  @Option(
    help: ArgumentHelp(
      "Connect over TCP instead, read-only: http://127.0.0.1:9112.",
      discussion: "This is the address in the cluster file's control.listen.", valueName: "url"))
  var url: ServiceEndpoint?

  mutating func validate() throws { try Self.requireAtMostOne(control: control, url: url) }

  var endpoint: ServiceEndpoint { endpoint(socketOfFile: Self.socketOfInstalledFile) }

  /// - Parameter socketOfFile: the cluster file's `control.socket`, which applies if no option names one.
  func endpoint(socketOfFile: @autoclosure () -> String?) -> ServiceEndpoint {
    if let url { return url }
    return Self.socket(control: control, socketOfFile: socketOfFile())
  }

  fileprivate static func requireAtMostOne(control: String?, url: ServiceEndpoint?) throws {
    guard control == nil || url == nil else { throw ValidationError("specify either --control or --url, not both") }
  }

  fileprivate static var socketOfInstalledFile: String? {
    try? ClusterFile.load(path: ClusterFile.standardPath).controlSocket
  }

  fileprivate static func socket(control: String?, socketOfFile: @autoclosure () -> String?) -> ServiceEndpoint {
    .unix(path: control ?? Terminal.variable("VIPD_SOCKET") ?? socketOfFile() ?? Self.standardSocket)
  }
}

extension ServiceEndpoint: ExpressibleByArgument {
  /// Reads `http://host` and `http://host:port`, with or without a slash at the end. IPv6 addresses are in brackets.
  public init?(argument: String) {
    guard let url = argument.wholeMatch(of: #/http://(?<authority>[^/?#@]+)/?/#) else { return nil }
    let (host, isInBrackets, portText) = HostAndPort.split(url.authority)
    guard !host.isEmpty, isInBrackets || !host.contains(where: ":[]".contains) else { return nil }
    guard let port = UInt16(portText ?? "9112"), port > 0 else { return nil }
    self = .tcp(host: String(host), port: port)
  }
}
