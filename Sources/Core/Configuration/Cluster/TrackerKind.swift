import NetworkTypes

// What a tracker checks.

extension ClusterConfiguration {
  /// The kind of a health check, with its settings.
  public enum TrackerKind: Sendable, Hashable {
    case process(ProcessCheck)
    case script(ScriptCheck)
    case http(HTTPCheck)
    case tcp(HostAndPort)
    /// A systemd unit, which must have a process.
    case unit(String)
    case file(FileCheck)
    /// Another link of the node, which must have carrier.
    case interface(String)
    case docker(DockerCheck)
    case swarm(SwarmCheck)

    /// The default interval. It is longer for a Swarm, because its managers need CPU time for each answer.
    public var standardInterval: Duration {
      switch self {
      case .swarm: .seconds(5)
      case .process, .script, .http, .tcp, .unit, .file, .interface, .docker: .seconds(1)
      }
    }

    /// Path of the Docker socket, or nil if this kind does not use Docker.
    public var engineSocket: String? {
      switch self {
      case .docker(let check): check.socket
      case .swarm(let check): check.socket
      case .process, .script, .http, .tcp, .unit, .file, .interface: nil
      }
    }

    /// Whether each check asks a service, which may depend on a backend that all nodes share.
    public var isPolled: Bool {
      switch self {
      case .script, .http, .tcp: true
      case .process, .unit, .file, .interface, .docker, .swarm: false
      }
    }
  }

  /// Succeeds while enough matching processes run. Stopped ones (SIGSTOP) and zombies do not count.
  public struct ProcessCheck: Sendable, Hashable {
    public var match: Match
    /// The number of processes that must match; at least 1.
    public var minimumCount: Int

    /// How a process is recognized.
    public enum Match: Sendable, Hashable {
      /// The process's name, as in `ps -C NAME`: not a path, not empty.
      case name(String)
      /// A part of the command line, with spaces between its words.
      case commandLine(String)
    }

    public init(_ match: Match, minimumCount: Int = 1) {
      self.match = match
      self.minimumCount = minimumCount
    }

    public init(name: String, minimumCount: Int = 1) { self.init(.name(name), minimumCount: minimumCount) }
  }

  /// Succeeds if the command exits with status 0 before the timeout.
  public enum ScriptCheck: Sendable, Hashable {
    /// The program's absolute path and its arguments, without a shell.
    case program(path: String, arguments: [String])
    /// A command line for `/bin/sh -c`.
    case shell(String)

    /// The program and the arguments that are executed.
    public var command: [String] {
      guard case .shell(let line) = self else { return words }
      return ["/bin/sh", "-c", line]
    }

    /// The program and its arguments. For a shell's line, this is a guess.
    public var words: [String] {
      switch self {
      case .program(let path, let arguments): [path] + arguments
      case .shell(let text):
        text.split(whereSeparator: \.isWhitespace).map { word in word.filter { !"\"'".contains($0) } }
      }
    }

    /// The port of the service that a script asks: `--port 443`, `--port=443`, `-p 443`, or a URL's.
    public static func port(in words: [String]) -> UInt16? {
      for (word, next) in zip(words, words.dropFirst() + [""]) {
        if word == "--port" || word == "-p", let port = UInt16(next) { return port }
        if word.hasPrefix("--port="), let port = UInt16(word.dropFirst("--port=".count)) { return port }
        if let port = port(ofURL: word) { return port }
      }
      return nil
    }

    /// The port in an HTTP or HTTPS URL, or else that of its scheme; nil for any other word.
    private static func port(ofURL word: String) -> UInt16? {
      let parts = word.split { "/?#".contains($0) }
      guard parts.count > 1, parts[0] == "http:" || parts[0] == "https:" else { return nil }
      let authority = parts[1]
      if let digits = authority.split(separator: ":").dropFirst().last, let port = UInt16(digits) { return port }
      return HTTPCheck.standardPort(isSecure: parts[0] == "https:")
    }
  }

  /// Succeeds if a web server responds as expected.
  public struct HTTPCheck: Sendable, Hashable {
    /// The URL's host and port.
    public var service: HostAndPort
    /// A Unix socket to connect to instead of the service's address.
    public var socket: String?
    /// Whether the URL's scheme is `https`.
    public var isSecure: Bool
    /// Whether the certificate must be valid.
    public var verifies = true
    /// Path and query; begins with a slash.
    public var target: String
    public var method = "GET"
    /// The Host header, and the name that the certificate must have; nil for the URL's host.
    public var host: String?
    /// The status codes that count as success. Never empty.
    public var statuses: [ClosedRange<Int>] = Self.standardStatuses
    /// A text that the response body must contain.
    public var body: String?

    public static let standardStatuses = [200...399]

    public init(_ service: HostAndPort, isSecure: Bool = false, target: String = "/") {
      self.service = service
      self.isSecure = isSecure
      self.target = target
    }
  }

  /// Succeeds while the file exists, or contains a number.
  public struct FileCheck: Sendable, Hashable {
    /// The file's absolute path.
    public var path: String
    /// Whether the number in the file is added to the priority, instead of a weight.
    public var holdsWeight: Bool

    public init(path: String, holdsWeight: Bool = false) {
      self.path = path
      self.holdsWeight = holdsWeight
    }
  }

  /// Succeeds if Docker responds, and the workload has a healthy container on the node.
  public struct DockerCheck: Sendable, Hashable {
    public var socket = Self.standardSocket
    /// Nil if Docker only has to respond.
    public var workload: DockerWorkload?

    public static let standardSocket = "/run/docker.sock"

    /// The workload's name if it is a Swarm service.
    public var service: String? {
      if case .service(let name) = workload { name } else { nil }
    }

    /// The workload's name if it is a single container.
    public var container: String? {
      if case .container(let name) = workload { name } else { nil }
    }
  }

  /// What a `docker` tracker requires on the node.
  public enum DockerWorkload: Sendable, Hashable, CustomStringConvertible {
    /// Any task of the Swarm service with this name.
    case service(String)
    /// The container with exactly this name.
    case container(String)

    public var name: String {
      switch self {
      case .service(let name), .container(let name): name
      }
    }

    public var description: String {
      switch self {
      case .service(let name): "service \(name)"
      case .container(let name): "container \(name)"
      }
    }
  }

  /// Succeeds while the node is an active manager of a Swarm with a quorum.
  public struct SwarmCheck: Sendable, Hashable {
    public var socket = DockerCheck.standardSocket
    /// How long the quorum may be missing before the tracker fails: leader elections cause short gaps.
    public var gracePeriod = Duration.seconds(30)
  }
}

extension HostAndPort {
  public var isLoopback: Bool { host.lowercased() == "localhost" || IPAddress(host)?.isLoopback == true }

  /// The host if it can be the name of a site; nil for an address, and for localhost.
  public var siteName: String? { isLoopback || IPAddress(host) != nil ? nil : host }
}

extension ClusterConfiguration.HTTPCheck {
  /// The default port of `https` or `http`.
  static func standardPort(isSecure: Bool) -> UInt16 { isSecure ? 443 : 80 }

  /// The URL as a cluster file has it.
  public var url: String { (isSecure ? "https://" : "http://") + authority + target }

  /// The URL's host, with its port unless that is the scheme's default. RFC 9110 §4.2.3
  public var authority: String {
    let text = service.description
    guard service.port == Self.standardPort(isSecure: isSecure) else { return text }
    return String(text.dropLast(":\(service.port)".count))
  }
}
