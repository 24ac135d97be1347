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

  /// Two nodes cannot tell which of them has lost its IP connectivity, unless they check a third host.
  private static let gatewaySuggestion = [
    "  # The address does not move if a switch drops only the holder's IP packets. To cover that, enable this check",
    "  # with an open port of your gateway, and list it in the virtual router's `track` too.",
    "  # `vipctl probe` is CRITICAL while that port is closed.",
    "  # gateway: {tcp: \"ADDRESS:PORT\", fall: 3}",
  ]

  private var isPair: Bool { nodes.count == 2 }

  var text: String {
    var lines = [
      "# The same file belongs on every node. `vipctl explain KEY` describes a key, and `vipctl check` checks the file.",
      "cluster: \(cluster.yaml)",
      "",
      "# In order of preference. Each host finds its own entry by its address.",
      "nodes:",
    ]
    lines += traefikService.map(linesForTraefik) ?? linesForChecks
    return lines.joined(separator: "\n") + "\n"
  }

  private var linesForChecks: [String] {
    var lines = nodes.map { "  - {\($0.keys)}" }
    if !checks.isEmpty {
      lines += ["", "# Health checks. Each node checks its own host.", "trackers:"]
      lines += zip(trackerNames, checks).map { name, check in "  \(name): {\(check.kind): \(check.value)}" }
    }
    if isPair {
      if checks.isEmpty { lines += ["", "# trackers:    # The check below needs this line too."] }
      lines += Self.gatewaySuggestion
    }
    lines += virtualRouter
    if !checks.isEmpty { lines.append("    track: [\(trackerNames.joined(separator: ", "))]") }
    if checks.isEmpty, isPair { lines.append("    # track: [gateway]") }
    return lines + ["    # verify: {tcp: 80}    # The standbys try this port, as a client does."]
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
      "  traefik: {http: \"http://127.0.0.1/ping\", weight: \(traefikWeight)}    # Start Traefik with --ping.entrypoint=web.",
    ]
    if isPair { lines += Self.gatewaySuggestion }
    // With two nodes, a holder that blocks only its peer could lose the address to a useless standby.
    let verify =
      nodes.count > 2
      ? "{tcp: 443, failover: true}    # The address leaves a holder that the standbys cannot reach."
      : "{tcp: 443}    # The standby tries this port, as a client does."
    return lines + virtualRouter + [
      "    track: [dockerd, membership, traefik]",
      "    verify: \(verify)",
      "    # If your network filters source addresses, as most clouds do, delete the next two lines. Open connections",
      "    # would hang after a planned move instead of being reset, and `vipctl status` would not warn.",
      "    connections: keep    # Open connections survive a planned move. vipd adds nftables rules for this.",
      "    interval: 300ms    # A dead host is replaced within a second.",
    ]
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

  /// `http`, `http2`, `process`
  private var trackerNames: [String] {
    checks.indices.map { index in
      let kind = checks[index].kind
      let number = checks[...index].count { $0.kind == kind }
      let name = kind == "docker" ? "dockerd" : kind
      return number == 1 ? name : "\(name)\(number)"
    }
  }
}

/// `NAME=ADDRESS`, or an address alone, which is then the name too.
struct NodeArgument {
  let name: String
  let address: IPAddress

  init(_ text: Substring) throws {
    let parts = text.split(separator: "=", maxSplits: 1)
    guard let address = IPAddress(parts.last ?? ""), address.isUnicast, !address.isLoopback else {
      throw ValidationError(
        "'\(text)' has no host address (write NAME=ADDRESS without a prefix length, such as web1=192.168.20.11)")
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

  init(_ text: String) throws {
    let prefix = String(text.prefix { $0 != "=" })
    let rest = String(text.dropFirst(prefix.count + 1))
    if text.hasPrefix("http://") || text.hasPrefix("https://") {
      kind = "http"
      value = text.yaml
    } else if prefix == "docker" {
      kind = prefix
      value = "{service: \(rest.yaml)}"
    } else if prefix == "script" {
      kind = prefix
      value = try Self.commandList(rest)
    } else if Self.plainKinds.contains(prefix) {
      kind = prefix
      value = rest.yaml
    } else {
      throw ValidationError("write a URL, tcp=PORT, process=NAME, unit=NAME, script=PATH, or docker=SERVICE")
    }
  }

  /// A program and its arguments, as a YAML list.
  private static func commandList(_ command: String) throws -> String {
    let needsShell = command.contains { "\"'\\$`|&;<>".contains($0) }
    guard !needsShell else { throw ValidationError("no shell runs this command (put it into a script, and name that)") }
    let words = command.split(separator: " ").map { String($0).yaml }
    return "[\(words.joined(separator: ", "))]"
  }
}
