// The keys of a tracker: what it checks, and how.

import NetworkTypes
import TextOutput
import VRRP

extension ClusterConfiguration.Tracker {
  static let keys = Mapping(
    path: "trackers", title: "Tracker options",
    defaults: Self(name: valid(TrackerName("unnamed")), kind: .unit("")),
    keys: kinds + [
      Key(
        "shell", example: "true", "`true`: `script` is a command line for `/bin/sh`."
      ) { node, _ in
        // The value is only validated here. `readScript` checks that it agrees with the form of `script`.
        _ = try Format.boolean.read(node)
      } write: { tracker, _ in
        if case .script(.shell) = tracker.kind { "true" } else { nil }
      },
      Key(
        "weight", \.weight, .optional(.integer(PriorityRules.weights)), example: "-120",
        "-253 to 253. A negative weight is added to the priority while the tracker is down, a positive one while it is up. With 0, "
          + "the node does not participate while the tracker is down. Default: a weight that ranks a node below every node with "
          + "fewer failed trackers."),
      Key(
        "interval", example: "1s", "Time between checks, from `10ms` to `1h`. Default: `1s`, for `swarm` `5s`."
      ) { node, tracker in
        // The initializer derives the default timeout from the interval. Only the kind and the weight are read before
        // this key, so nothing else needs to be copied.
        tracker = Self(
          name: tracker.name, kind: tracker.kind, weight: tracker.weight, interval: try timeFormat.read(node))
      } write: { tracker, _ in
        tracker.interval == tracker.kind.standardInterval ? nil : tracker.interval.written
      },
      Key(
        "timeout", example: "500ms",
        "Time limit for one check, from `10ms` to `1h`. One timeout is not a failure, but two in a row are. Default: the interval, up to five seconds."
      ) { node, tracker in
        tracker.timeout = try timeFormat.read(node)
      } write: { tracker, _ in
        tracker.timeout == standardTimeout(interval: tracker.interval) ? nil : tracker.timeout.written
      },
      Key(
        "rise", \.rise, .integer(1...1000), example: "2",
        "Consecutive successes needed to mark a failed tracker as up, from 1 to 1000. Default: 1."),
      Key(
        "fall", \.fall, .integer(1...1000), example: "1",
        "Consecutive failures needed to mark a tracker as down, from 1 to 1000. Default: 1."),
      Key(
        "primary", \.isPrimary, .boolean, example: "true",
        "`true`: the check passes only on a database's primary. The addresses are on that node, and on no node while there is none. "
          + "On the replicas, it is expected to fail."),
      Key("nodes", \.nodes, .list(of: .name()), example: "[swarm1]", "The nodes that have this tracker. Default: all."),
    ] + Key.forUser(\.user, of: "`script`"))

  private static let timeFormat = Format.duration(.milliseconds(10) ... .seconds(3600))

  /// The keys that say what a tracker checks. A tracker has exactly one of them. In each entry, the first closure wraps
  /// the settings in their case of `TrackerKind`, and the last closure unwraps them.
  fileprivate static let kinds = [
    kind(
      "process", .mapping(ClusterConfiguration.ProcessCheck.keys), { .process($0) }, example: "dockerd",
      "The name of a process that must be running, as shown by `ps -A`. Its exit is detected immediately; a stopped process counts as "
        + "exited. Or a mapping, to match a part of the command line or to require several processes."
    ) { kind in
      guard case .process(let check) = kind else { return nil }
      return check
    },
    kind(
      "script", scriptFormat, { .script($0) }, example: "[/usr/local/bin/check-site, --port, \"443\"]",
      "A program's absolute path and arguments, as a list, or only the path. It must exit with 0 before the timeout; then its whole process "
        + "group is killed. By default, it runs as the user vipd-checks, without capabilities, with only `VIPD_TRACKER`, `PATH`, `HOME`, `USER`, and `LOGNAME` in its environment."
    ) { kind in
      guard case .script(let check) = kind else { return nil }
      return check
    },
    kind(
      "http", .mapping(ClusterConfiguration.HTTPCheck.keys), { .http($0) }, example: "http://127.0.0.1:8080/ping",
      "A URL that must respond with status 200 to 399, or a mapping with more keys."
    ) { kind in
      guard case .http(let check) = kind else { return nil }
      return check
    },
    kind(
      "tcp", serviceFormat, { .tcp($0) }, example: "127.0.0.1:5432",
      "A host and port that must accept connections. A port alone means 127.0.0.1. For a port that Docker publishes, use `http` or `docker`: "
        + "docker-proxy accepts connections even if the service is dead."
    ) { kind in
      guard case .tcp(let service) = kind else { return nil }
      return service
    },
    kind(
      "unit", unitFormat, { .unit($0) }, example: "docker.service",
      "A systemd unit that must have a running process, according to its control group. `nginx` means `nginx.service`."
    ) { kind in
      guard case .unit(let name) = kind else { return nil }
      return name
    },
    kind(
      "file", .mapping(ClusterConfiguration.FileCheck.keys), { .file($0) }, example: "/run/in-service",
      "A file that must exist, or a mapping if the file contains a number."
    ) { kind in
      guard case .file(let check) = kind else { return nil }
      return check
    },
    kind(
      "interface", .interface, { .interface($0) }, example: "eth1",
      "Another interface on the node, which must have carrier."
    ) { kind in
      guard case .interface(let name) = kind else { return nil }
      return name
    },
    kind(
      "docker", .mapping(ClusterConfiguration.DockerCheck.keys), { .docker($0) }, example: "{service: proxy}",
      "`on`: Docker must respond in time. Or a mapping, to require a service or a container."
    ) { kind in
      guard case .docker(let check) = kind else { return nil }
      return check
    },
    kind(
      "swarm", .mapping(ClusterConfiguration.SwarmCheck.keys), { .swarm($0) }, example: "on",
      "`on`: this node must be a manager with availability `active`, in a Swarm with a leader and a quorum. Or a mapping."
    ) { kind in
      guard case .swarm(let check) = kind else { return nil }
      return check
    },
  ]

  /// The key for one kind of tracker. `kind` wraps the settings in their case of `TrackerKind`, and `check` unwraps
  /// them, or returns nil for another case.
  private static func kind<Check>(
    _ name: String, _ format: Format<Check>, _ kind: @escaping @Sendable (Check) -> ClusterConfiguration.TrackerKind,
    example: String, _ meaning: String,
    check: @escaping @Sendable (ClusterConfiguration.TrackerKind) -> Check?
  ) -> Key<Self> {
    Key(name, example: example, meaning) { node, tracker in
      tracker = Self(name: tracker.name, kind: kind(try format.read(node)))
    } write: { tracker, _ in
      check(tracker.kind).map(format.write)
    }
  }

  private static let scriptFormat = Format<ClusterConfiguration.ScriptCheck> { node in
    if case .sequence = node.content {
      let command = try Format.command.read(node)
      return .program(path: command[0], arguments: Array(command.dropFirst()))
    }
    if case .mapping = node.content { throw node.mismatch("a list of a program and its arguments") }
    return .shell(try Format.anyText.read(node))
  } write: { check in
    if case .shell(let line) = check { line.yaml } else { Format.command.write(check.words) }
  }

  private static let serviceFormat = Format<HostAndPort>.text("a host and a port") { text in
    if let port = UInt16(text), port > 0 { return .init(host: "127.0.0.1", port: port) }
    return try? .init(text[...], standardPort: nil)
  }

  private static let unitFormat = Format<String>.text(
    "the name of a systemd unit that has processes",
    hint: { text in
      switch text.split(separator: ".").dropFirst().last {
      case nil, "service": nil
      case "mount": "check the mount with 'script: [/usr/bin/mountpoint, -q, PATH]'"
      case "automount", "device", "path", "socket", "swap", "target", "timer":
        "track the service behind it, or use 'script: [/usr/bin/systemctl, is-active, \(text)]'"
      default: "write the whole name, which ends with '.service'"
      }
    },
    parse: { text in
      guard !text.contains(where: { $0 == "/" || $0.isWhitespace }) else { return nil }
      // `php8.2-fpm` has no type. `nginx.servce` has a wrong one.
      let hasType = text.last { !$0.isASCII || !$0.isLetter } == "."
      guard hasType else { return text + ".service" }
      let hasProcesses = [".service", ".scope", ".slice"].contains { type in text.hasSuffix(type) && text != type }
      return hasProcesses ? text : nil
    })

  // MARK: Reading

  /// Reads `trackers`, a mapping of names to trackers.
  static func readAll(_ node: YAMLNode) throws -> [Self] {
    guard case .mapping(let trackers) = node.content else { throw node.mismatch("a mapping of names to trackers") }
    return try trackers.readAll(read)
  }

  private static func read(_ node: YAMLNode) throws -> Self {
    guard let name = TrackerName(node.key) else {
      throw node.error("a tracker's name must be up to 64 letters, digits, '.', '_', and '-'", atKey: true)
    }
    var tracker = try keys.read(node)
    tracker.name = name
    try node.requireOne(of: kinds.map(\.name), hint: "define a tracker for each, and track both in the virtual router")
    try readScript(node, into: &tracker)
    if tracker.isPrimary, let weight = node["weight"] {
      throw weight.error(
        "'weight' cannot be combined with 'primary'", atKey: true,
        hint: "remove it: a replica never holds the addresses")
    }
    return tracker
  }

  /// Applies `shell` to `script`, which is a list or a path without it, and a command line with it.
  private static func readScript(_ node: YAMLNode, into tracker: inout Self) throws {
    guard let script = node["script"] else {
      if let key = node["shell"] ?? node["root"] ?? node["user"] {
        throw key.error("'\(key.key)' is only for 'script'", atKey: true)
      }
      return
    }
    var usesShell = false
    if let shell = node["shell"] { usesShell = try Format.boolean.read(shell) }
    switch script.content {
    case .sequence where usesShell: throw script.mismatch("a string with 'shell: true'", hint: "or leave 'shell' out")
    case .scalar(let path, _) where !usesShell && path.isBareProgram:
      tracker.kind = .script(.program(path: path, arguments: []))
    case .scalar where !usesShell:
      throw script.mismatch(
        "a list of a program and its arguments", found: script.text?.hidingArguments.quoted,
        hint: "write 'script: [/path/to/program, argument]', or add 'shell: true'")
    default: return
    }
  }
}

extension ClusterConfiguration.TrackerKind {
  /// The key of this kind in the cluster file: `process`, `script`, and so on.
  public var key: String {
    var tracker = ClusterConfiguration.Tracker.keys.defaults
    tracker.kind = self
    // Only the key of the tracker's own kind writes a value.
    return valid(ClusterConfiguration.Tracker.kinds.first { $0.write(tracker, tracker) != nil }).name
  }
}

extension YAMLNode {
  /// Requires a mapping to have exactly one of these keys.
  func requireOne(of names: [String], hint: String? = nil) throws {
    let found = names.compactMap { self[$0] }.sorted { $0.keyPosition < $1.keyPosition }
    if found.isEmpty, let blank = names.compactMap(written).first {
      throw blank.error("'\(blank.key)' \(blank.isEmpty ? "has no value" : "is empty")")
    }
    if found.isEmpty { throw error("missing key: one of \(names.map { "'\($0)'" }.joined(separator: ", "))") }
    if found.count > 1 {
      throw found[1].error("'\(found[1].key)' cannot be combined with '\(found[0].key)'", atKey: true, hint: hint)
    }
  }
}

// MARK: - Processes and files

extension ClusterConfiguration.ProcessCheck {
  static let keys = Mapping(
    path: "trackers.process", title: "Process check options", defaults: Self(name: ""),
    keys: [
      Key("name", example: "dockerd", "The process name, as shown by `ps -A`.") { node, check in
        check.match = .name(try nameFormat.read(node))
      } write: { check, _ in
        if case .name(let name) = check.match { name.yaml } else { nil }
      },
      Key(
        "command_line", example: "java -jar proxy.jar", "Instead of a name: a part of the command line."
      ) { node, check in
        check.match = .commandLine(try Format.anyText.read(node))
      } write: { check, _ in
        if case .commandLine(let text) = check.match { text.yaml } else { nil }
      },
      Key(
        "count", \.minimumCount, .integer(1...10_000), example: "1", "The minimum number of processes. Default: 1."),
    ],
    finish: { node, _ in
      try node.requireOne(of: ["name", "command_line"])
    })

  private static let nameFormat = Format.string(
    "the name of a process",
    hint: { text in
      guard let afterPath = text.split(separator: "/").last, let name = afterPath.split(separator: " ").first else {
        return nil
      }
      return "write '\(name)', without a path or arguments"
    },
    accepts: { text in
      !text.contains { $0 == "/" || $0.isWhitespace }
    })
}

extension ClusterConfiguration.FileCheck {
  static let keys = Mapping(
    path: "trackers.file", title: "File check options", defaults: Self(path: ""),
    keys: [
      Key("path", \.path, .absolutePath, isRequired: true, example: "/run/vipd-weight", "The path of the file."),
      Key(
        "holds", \.holdsWeight, .words(["weight": true]), example: "weight",
        "`weight`: the number in the file, -254 to 254, is added to the priority. An empty file keeps the last result, and fails if there is none, as after a restart."
      ),
    ])
}

// MARK: - Services

extension ClusterConfiguration.HTTPCheck {
  static let keys = Mapping(
    path: "trackers.http", title: "HTTP check options", defaults: Self(.init(host: "", port: 80)),
    keys: [
      Key(
        "url", \.self, urlFormat, isRequired: true, example: "https://127.0.0.1/ping",
        "The URL to request, with `http://` or `https://`."),
      Key(
        "socket", \.socket, .optional(.absolutePath), example: "/run/proxy.sock",
        "A Unix socket to connect to instead of the URL's host."),
      Key("method", \.method, methodFormat, example: "HEAD", "The HTTP method. Default: `GET`."),
      Key(
        "host", \.host, .optional(hostFormat), example: "www.example.com",
        "The Host header, and the name that the certificate must have. Default: the URL's host."),
      Key(
        "verify", \.verifies, .boolean, example: "false",
        "`false`: accept any certificate, even from an untrusted issuer."),
      Key(
        "status", \.statuses, .list(of: statusFormat), example: "[200, 204]",
        "The status codes that count as success: one, or a list with ranges, `[200-299, 401]`."),
      Key("body", \.body, .optional(.anyText), example: "OK", "A string that the response body must contain."),
    ],
    finish: { node, check in
      if check.method == "HEAD", let body = node["body"] {
        throw body.error(
          "the response to HEAD has no body, so this check always fails", atKey: true, hint: "remove 'method' or 'body'"
        )
      }
    })

  /// A check of this URL with the default options; nil if the URL is not valid.
  public init?(url: String) {
    let node = YAMLNode(key: "url", keyPosition: .start, position: .start, content: .scalar(url, isPlain: false))
    guard let check = try? Self.urlFormat.read(node) else { return nil }
    self = check
  }

  static let urlFormat = Format<Self> { node in
    let expected = "a URL that starts with http:// or https://"
    let text = try Format<String>.text(expected) { $0 }.read(node)
    guard let scheme = ["http://", "https://"].first(where: { text.lowercased().hasPrefix($0) }) else {
      throw node.mismatch(expected)
    }
    guard text.isVisibleASCII else { throw node.mismatch("a URL in ASCII, without spaces") }
    let rest = text.dropFirst(scheme.count).prefix { $0 != "#" }
    let authority = rest.prefix { $0 != "/" && $0 != "?" }
    let target = rest[authority.endIndex...]
    let isSecure = scheme == "https://"
    do throws(HostAndPort.Flaw) {
      let service = try HostAndPort(authority, standardPort: standardPort(isSecure: isSecure))
      return Self(service, isSecure: isSecure, target: target.hasPrefix("/") ? String(target) : "/\(target)")
    } catch {
      let hint = text.contains("@") ? "a user and a password are not supported (use a script)" : nil
      throw node.mismatch("a URL \(error.rawValue)", hint: hint)
    }
  } write: { check in
    check.url.yaml
  }

  private static let hostFormat: Format<String> = .string(
    "a host name",
    hint: { text in text.contains("/") ? "leave out the scheme and the path: 'www.example.com'" : nil },
    accepts: { text in text.isVisibleASCII && !text.contains("/") })

  static let methodFormat = Format.string("an HTTP method in capital letters") { text in
    text.allSatisfy { ("A"..."Z").contains($0) }
  }

  static let statusFormat = Format<ClosedRange<Int>>.text("an HTTP status, or a range as in 200-299") { text in
    let bounds = text.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
    guard bounds.count <= 2, let low = bounds.first, let high = bounds.last, low <= high else { return nil }
    let validStatuses = 100...599
    guard validStatuses.contains(low), validStatuses.contains(high) else { return nil }
    return low...high
  } write: { range in
    range.count == 1 ? "\(range.lowerBound)" : "\(range.lowerBound)-\(range.upperBound)"
  }
}

extension HostAndPort {
  /// The wrong part of `HOST:PORT`. The raw value follows the words "must be a URL".
  enum Flaw: String, Error {
    case host = "with a valid host name or address"
    case port = "with a port from 1 to 65535"
    case zone = "without an IPv6 zone"
    case placeholder = "without a placeholder in its host"
    case user = "without a user"
  }

  /// Reads `HOST:PORT`, or `HOST` if there is a standard port. An IPv6 address is in brackets.
  init(_ text: Substring, standardPort: UInt16?) throws(Flaw) {
    if text.contains("@") { throw .user }
    if text.contains("$") { throw .placeholder }
    let (host, isInBrackets, portText) = Self.split(text)
    if isInBrackets {
      if host.contains("%") { throw .zone }
      guard IPAddress(host)?.family == .ipv6 else { throw .host }
    } else {
      // Docker's names have underscores, although RFC 1123 §2.1 does not allow them.
      guard !host.isEmpty, String(host).isAlphanumeric(orIn: "-._") else { throw .host }
    }
    let port = if let portText { UInt16(portText) } else { standardPort }
    guard let port, port > 0 else { throw .port }
    self.init(host: String(host), port: port)
  }
}

// MARK: - Docker

extension ClusterConfiguration.DockerCheck {
  static let keys = Mapping(
    path: "trackers.docker", title: "Docker check options", defaults: Self(),
    keys: [
      dockerSocketKey(\.socket),
      Key(
        "service", example: "proxy",
        "A Swarm service that must have a running container on this node; if it has a health check, a healthy one. A "
          + "service whose ports are all in the routing mesh needs none."
      ) { node, check in
        check.workload = .service(try Format.plainName.read(node))
      } write: { check, _ in
        check.service.map(Format.plainName.write)
      },
      Key(
        "container", example: "web-proxy-1",
        "Instead of a service: a container's exact name, as shown by `docker ps`. It must be running; if it has a "
          + "health check, it must be healthy."
      ) { node, check in
        check.workload = .container(try containerFormat.read(node))
      } write: { check, _ in
        check.container.map(containerFormat.write)
      },
    ],
    finish: { node, check in
      guard check.workload != nil else { return }
      try node.requireOne(
        of: ["service", "container"], hint: "use 'service' in a Swarm, and 'container' with Compose or docker run")
    })

  private static let containerFormat = Format.string("a container's name, as shown by docker ps") { text in
    text.isAlphanumeric(orIn: "._-")
  }
}

extension ClusterConfiguration.SwarmCheck {
  static let keys = Mapping(
    path: "trackers.swarm", title: "Swarm check options", defaults: Self(),
    keys: [
      dockerSocketKey(\.socket),
      Key(
        "grace_period", \.gracePeriod, .duration(.zero ... .seconds(3600)), example: "30s",
        "How long the quorum may be lost before the tracker fails; leader elections cause short gaps. Default: `30s`."
      ),
    ])
}

private func dockerSocketKey<Check>(_ property: any WritableKeyPath<Check, String> & Sendable) -> Key<Check> {
  let standard = ClusterConfiguration.DockerCheck.standardSocket
  let format = Format<String>.text("'on' or the path of Docker's socket") { text in
    if text.yamlBoolean == true { return standard }
    return text.isAbsolutePath ? text : nil
  }
  return Key("socket", property, format, example: standard, "The path of Docker's socket. Default: `\(standard)`.")
}
