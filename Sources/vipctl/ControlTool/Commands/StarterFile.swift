import ArgumentParser
import Configuration
import NetworkTypes

/// The commented cluster file that `vipctl init` writes. The parser checks its values afterwards, as in any other file.
struct StarterFile {
  let cluster: String
  let address: InterfaceAddress
  let nodes: [NodeArgument]
  let checks: [CheckArgument]
  /// The name of Traefik's service in the Swarm, for the README's cluster; nil for a file with only `checks`.
  let traefikService: String?
  let keepsConnections: Bool

  /// With 1 s, a busy service can make the address flap. With 3 s, `verify` can demote a hung proxy before its check
  /// fails.
  fileprivate static let httpTimeout = "timeout: 2s"
  /// A real page waits behind the visitors' requests. With 2 s, a crowd moves the address back and forth.
  ///
  /// A hung site is replaced after one interval, two timeouts, and the nodes' comparison, which stays below 11 s.
  fileprivate static let pageTiming: String = "interval: 800ms, timeout: 5s"

  /// Two nodes cannot tell which of them has lost its IP connectivity, unless they check a third host.
  private static let gatewaySuggestion = [
    "  # The address does not move if a switch drops only the holder's IP packets. To cover that, enable this check",
    "  # with an open port of your gateway, and list it in the virtual router's `track` too.",
    "  # `vipctl probe` is CRITICAL while that port is closed.",
    "  # gateway: {tcp: \"ADDRESS:PORT\", fall: 3}",
  ]

  private var isPair: Bool { nodes.count == 2 }

  var text: String { (linesUpToTrack + verifyLines + connectionLines).joined(separator: "\n") + "\n" }

  /// Whether there is a standby, and an address that it would try.
  var canVerify: Bool { nodes.count >= 2 && !address.ip.isLinkLocal }

  /// The port for `verify`; nil if there is no standby, or if the clients' port is unknown.
  ///
  /// Only 80 and 443 count. Another checked port may be an admin port, which stays reachable while clients get nothing.
  var verifiedPort: UInt16? {
    guard canVerify else { return nil }
    if traefikService != nil { return 443 }
    let draft = ClusterFile.parse(text: linesUpToTrack.joined(separator: "\n"), fileName: "")
    let services = draft.configuration?.trackers.compactMap(\.kind.target) ?? []
    let localPorts = services.filter(\.isLoopback).map(\.port)
    return [443, 80].first(where: localPorts.contains)
  }

  /// Whether `verify` may move the address.
  ///
  /// In a pair, one standby is the only witness. If it reaches the virtual address through another interface than its
  /// peer, a fault of that interface would demote a working holder every ten minutes.
  var failsOver: Bool {
    let addresses = nodes.map(\.address)
    if isPair { return addresses.allSatisfy(address.network(contains:)) }
    return addresses.allSatisfy { $0.family == address.family && !$0.isLinkLocal }
  }

  private var linesUpToTrack: [String] {
    let header = [
      "# Every node has this file, and `vipctl edit` changes it on all of them. `vipctl explain KEY` describes a key.",
      "cluster: \(cluster.yaml)",
      "",
      "# In order of preference. Each host finds its own entry by its address.",
      "nodes:",
    ]
    return header + (traefikService.map(linesForTraefik) ?? linesForChecks)
  }

  private var verifyLines: [String] {
    guard let port = verifiedPort else {
      return ["    # verify: {tcp: PORT}    # The standbys try this port, as a client does."]
    }
    guard failsOver else { return ["    verify: {tcp: \(port)}    # The standbys try this port, as a client does."] }
    return [
      "    verify: {tcp: \(port), failover: true}    # The address leaves a holder that the standbys cannot reach."
    ]
  }

  private var connectionLines: [String] {
    guard keepsConnections else { return [] }
    return [
      "    # The next two lines need a network that does not filter source addresses. Most clouds filter them, and open",
      "    # connections then hang after a planned move instead of being reset, without a warning in `vipctl status`.",
      "    connections: keep    # Open connections survive a drain, but a stop only for 15 s. Adds nftables rules.",
      "    interval: 300ms    # A dead host is replaced within a second.",
    ]
  }

  private var linesForChecks: [String] {
    var lines = nodes.map { "  - {\($0.keys)}" }
    if !checks.isEmpty {
      lines += ["", "# Health checks. Each node checks its own host.", "trackers:"]
      for (name, check) in zip(trackerNames, checks) { lines += check.lines(named: name, family: address.family) }
    }
    if isPair {
      if checks.isEmpty { lines += ["", "# trackers:    # The check below needs this line too."] }
      lines += Self.gatewaySuggestion
    }
    lines += virtualRouter
    if !checks.isEmpty { lines.append("    track: [\(trackerNames.joined(separator: ", "))]") }
    if checks.isEmpty, isPair { lines.append("    # track: [gateway]") }
    return lines
  }

  /// The distance between the nodes' priorities, and the smallest weight.
  ///
  /// One failed check must put the first node behind the last one, even if that one is demoted. Larger clusters get
  /// closer priorities, because their weights would otherwise use up the range of 1 to 254.
  private var ranking: (spacing: Int, weight: Int) {
    switch nodes.count {
    case ...3: (spacing: 10, weight: -50)
    case 4: (spacing: 10, weight: -70)
    case 5: (spacing: 10, weight: -90)
    default: (spacing: 5, weight: -10 * nodes.count)
    }
  }

  private func linesForTraefik(service: String) -> [String] {
    let (spacing, dockerWeight) = ranking
    var lines = nodes.enumerated().map { index, node in "  - {\(node.keys), priority: \(250 - spacing * index)}" }
    let traefikWeight = max(2 * dockerWeight, -250)
    lines += [
      "",
      "# Health checks. A failure lowers the node's priority by the weight.",
      "trackers:",
      "  dockerd: {docker: {service: \(service.yaml)}, interval: 5s, weight: \(dockerWeight)}    # dockerd responds, and runs Traefik.",
      "  membership: {swarm: on, weight: \(dockerWeight)}    # This manager is in the Swarm, so Traefik gets its routes.",
      "  traefik: {http: \"http://127.0.0.1/ping\", \(Self.httpTimeout), weight: \(traefikWeight)}    # Start Traefik with --ping.entrypoint=web.",
    ]
    if isPair { lines += Self.gatewaySuggestion }
    return lines + virtualRouter + ["    track: [dockerd, membership, traefik]"]
  }

  private var virtualRouter: [String] {
    [
      "",
      "virtual_routers:",
      "  - name: main",
      "    vrid: \(vrid)    # 1 to 255. No other VRRP router on this network may use the number.",
      "    addresses: [\(address.description.yaml)]",
    ]
  }

  /// The address's last byte, so that two clusters on one network differ. A VRID cannot be 0.
  private var vrid: UInt8 {
    guard let lastByte = address.ip.bytes.last, lastByte > 0 else { return .max }
    return lastByte
  }

  /// `www.example.com`, `www.example.com-2`, `tcp`, `tcp2`
  private var trackerNames: [String] {
    var names: [String] = []
    for check in checks {
      var number = 1
      // The comment for a pair suggests the name `gateway`.
      while (names + ["gateway"]).contains(check.trackerName(number: number)) { number += 1 }
      names.append(check.trackerName(number: number))
    }
    return names.map(\.yaml)
  }
}

/// `NAME=ADDRESS`, or an address alone, which is then the name too.
struct NodeArgument {
  let name: String
  let address: IPAddress

  init(_ text: Substring) throws {
    let parts = text.split(separator: "=", maxSplits: 1)
    guard let address = IPAddress(parts.last ?? ""), address.isUnicast, !address.isLoopback else {
      let usual: String = "write NAME=ADDRESS without a prefix length, such as web1=192.168.20.11"
      let unusable: String? = IPAddress(parts.last ?? "").flatMap(AddressSlip.unusable)
      let hint: String = unusable ?? parts.last.flatMap(TypingMistake.hint) ?? usual
      throw ValidationError("'\(text)' has no host address (\(hint))")
    }
    self.address = address
    name = parts.count == 2 ? String(parts[0]) : address.description.replacing(":", with: "-")
  }

  /// Its keys in the cluster file.
  fileprivate var keys: String { "name: \(name.yaml), address: \(address.description.yaml)" }
}

/// A URL, or `KIND=VALUE` with a kind of tracker.
struct CheckArgument {
  private static let plainKinds = ["tcp", "process", "unit"]

  let kind: String
  /// As YAML.
  let value: String
  /// Nil for other kinds, and for an invalid URL, which the parser reports later.
  private(set) var http: ClusterConfiguration.HTTPCheck?
  /// Nil for other kinds, and for a port without a host.
  private var tcp: HostAndPort?

  /// A site's name resolves to the virtual address, where every node would check the holder. So each asks itself.
  var siteName: String? { (http?.service ?? tcp)?.siteName }

  init(_ text: String) throws {
    let prefix = String(text.prefix { $0 != "=" })
    let rest = String(text.dropFirst(prefix.count + 1))
    if let pasted = text.unicodeScalars.lazy.compactMap(PastedCharacter.init).first {
      throw ValidationError("it has \(pasted.name) (type it again)")
    }
    guard !Self.isList(text) else {
      throw ValidationError("a comma does not separate checks (repeat --check; write a comma within a URL as %2C)")
    }
    if let scheme = text.prefixMatch(of: /(?i)https?:\/\//) {
      let text: String = scheme.0.lowercased() + text[scheme.range.upperBound...]
      kind = "http"
      value = text.yaml
      http = ClusterConfiguration.HTTPCheck(url: text)
    } else if prefix == "docker" {
      kind = prefix
      value = "{service: \(rest.yaml)}"
    } else if prefix == "script" {
      kind = prefix
      value = try Self.commandList(rest)
    } else if Self.plainKinds.contains(prefix) {
      kind = prefix
      value = rest.yaml
      if kind == "tcp" {
        tcp = ClusterConfiguration.HTTPCheck(url: "http://\(rest)").flatMap {
          rest.hasSuffix(":\($0.service.port)") ? $0.service : nil
        }
      }
    } else if text.contains(/^[\w-]+(\.[\w-]+)+(:\d+)?(\/|$)/) {
      throw ValidationError("a URL needs its scheme (write https://\(text), or http://\(text))")
    } else {
      throw ValidationError("write a URL, tcp=PORT, process=NAME, unit=NAME, script=PATH, or docker=SERVICE")
    }
  }

  /// Whether the text is probably several checks. A comma is normal in a URL, and in the arguments of a script.
  private static func isList(_ text: String) -> Bool {
    if text.hasSuffix(",") || text.contains(/,\s*(tcp|process|unit|script|docker)=/) { return true }
    if text.hasPrefix("http") { return text.contains(#/,\s*https?:///#) }
    let name = text.hasPrefix("script=") ? text.prefix { $0 != " " } : text[...]
    return name.contains(",")
  }

  /// Whether it requests a site or a front page, which visitors load too.
  var requestsPage: Bool {
    guard let http else { return false }
    return http.service.siteName != nil || http.isFrontPage
  }

  /// The request that each node sends; nil for other kinds. `family` is that of the virtual address.
  func request(family: IPFamily) -> ClusterConfiguration.HTTPCheck? {
    guard var request = http, request.service.siteName != nil else { return http }
    request.host = request.authority
    request.service.host = Self.loopback(of: family)
    return request
  }

  private static func loopback(of family: IPFamily) -> String { family == .ipv4 ? "127.0.0.1" : "::1" }

  /// The site's name if that is valid for a tracker, so that the status says which site fails. Otherwise the kind.
  ///
  /// - Parameter number: tells equal names apart, from 1.
  fileprivate func trackerName(number: Int) -> String {
    if let site = http?.service.siteName, let name = TrackerName(number == 1 ? site : "\(site)-\(number)") {
      return name.rawValue
    }
    let name = kind == "docker" ? "dockerd" : kind
    return number == 1 ? name : "\(name)\(number)"
  }

  /// Its tracker in the cluster file, below its comments. `family` is that of the virtual address.
  fileprivate func lines(named name: String, family: IPFamily) -> [String] {
    if var own = tcp, siteName != nil {
      own.host = Self.loopback(of: family)
      return ["  \(name): {tcp: \("\(own)".yaml)}"]
    }
    guard let http, let url = request(family: family)?.url.yaml else { return ["  \(name): {\(kind): \(value)}"] }
    let options = HTTPOption.needed(for: http)
    let timing = requestsPage ? StarterFile.pageTiming : StarterFile.httpTimeout
    let settings = options.compactMap(\.setting).joined(separator: ", ")
    let check = settings.isEmpty ? url : "{url: \(url), \(settings)}"
    let comments = options.flatMap(\.comment).map { "  # \($0)" }
    return comments + ["  \(name): {http: \(check), \(timing)}"]
  }

  /// A program and its arguments, as a YAML list.
  private static func commandList(_ command: String) throws -> String {
    let needsShell = command.contains { "\"'\\$`|&;<>".contains($0) }
    guard !needsShell else { throw ValidationError("no shell runs this command (put it into a script, and name that)") }
    let words = command.split(separator: " ").map { String($0).yaml }
    return "[\(words.joined(separator: ", "))]"
  }
}

extension ClusterConfiguration.HTTPCheck {
  fileprivate var isFrontPage: Bool { target.prefix { $0 != "?" } == "/" }
}

/// A setting that an HTTP check needs, with a comment that gives its price. A default may need only the comment.
private struct HTTPOption {
  var setting: String?
  var comment: [String] = []

  private static let defaultSite = HTTPOption(comment: [
    "This URL asks the server's default site, which may not be yours. With nginx, Caddy, or any server that has several",
    "sites, write your site's name beside `url`, as in `{url: URL, host: www.example.com}`.",
  ])

  /// 403 is left out, because nginx returns it after a node has lost its index page.
  private static let defaultFrontPage = HTTPOption(
    setting: "status: [200-399, 401, 404]",
    comment: [
      "A working server may answer 401 or 404 here, for example after certbot has run. So a node that has lost its site,",
      "and answers 404, keeps the address, and can also take it. With `host`, or with a health URL, remove the 404.",
    ])

  private static let anyCertificate = HTTPOption(
    setting: "verify: false",
    comment: ["With `verify: false`, an expired certificate goes unnoticed. With `host`, you may not need that key."])

  private static let validCertificate = HTTPOption(comment: [
    "If the hosts do not trust the certificate's issuer, add `verify: false` beside `url`. Expiry then goes unnoticed."
  ])

  static func needed(for check: ClusterConfiguration.HTTPCheck) -> [HTTPOption] {
    let name = check.service.siteName
    var options = [name == nil ? defaultSite : HTTPOption(setting: "host: \(check.authority.yaml)")]
    if check.isFrontPage {
      options.append(name == nil ? defaultFrontPage : HTTPOption(setting: "status: [200-399, 401]"))
    }
    if check.isSecure, name != nil { options.append(validCertificate) }
    if check.isSecure, check.service.isLoopback { options.append(anyCertificate) }
    return options
  }
}
