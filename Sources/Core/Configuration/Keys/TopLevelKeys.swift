// The keys of the file itself, of a node, and of `control`.

import NetworkTypes
import VRRP

extension ClusterConfiguration {
  static let keys = Mapping(
    path: "", title: "Top-level keys",
    defaults: ClusterConfiguration(name: "", nodes: [], virtualRouters: []),
    keys: [
      Key(
        "cluster", \.name, .plainName, isRequired: true, example: "swarm-prod",
        "The cluster's name."),
      Key(
        "nodes", isRequired: true,
        example: "[{name: swarm1, address: 10.0.10.31}, {name: swarm2, address: 10.0.10.32}]",
        "The list of nodes, in order of preference."
      ) { node, cluster in
        cluster.nodes = try NodeEntry.readAll(node)
      },
      Key(
        "trackers", example: "{docker: {process: dockerd}}", "Health checks: a mapping of names to what they check."
      ) { node, cluster in
        cluster.trackers = try Tracker.readAll(node)
      },
      Key(
        "virtual_routers", isRequired: true,
        example: "[{name: ingress, vrid: 12, addresses: [10.0.10.39/24], track: [docker]}]",
        "A list of groups of addresses that move together."
      ) { node, cluster in
        cluster.virtualRouters = try node.readElements(VirtualRouterEntry.keys.read)
        guard !cluster.virtualRouters.isEmpty else { throw node.error("'virtual_routers' is empty") }
      },
      Key(
        "alerts", example: #"[{http: {url: "https://ntfy.sh/my-cluster", body: "${status}"}}]"#,
        "A list of requests and programs. Normally, one node sends the cluster's status to each, 15 s after it has changed. /usr/share/doc/vipd/guides/Monitoring.md has the exceptions."
      ) { node, cluster in
        cluster.alerts = try node.readElements(Program.alertKeys.read)
      },
      Key(
        "signing", example: "{keys: {1: {file: /etc/vipd/signing-key}}}",
        "Signs advertisements like keepalived's `auth_hmac`."
      ) { node, cluster in
        cluster.signing = try SigningEntry.keys.read(node)
      },
      Key(
        "control", example: "{listen: \"127.0.0.1:9112\"}", "Where `vipctl` and monitoring connect."
      ) { node, cluster in
        cluster.control = try Control.keys.read(node)
      },
    ])
}

extension ClusterConfiguration.NodeEntry {
  static let keys = Mapping(
    path: "nodes", title: "Node options",
    defaults: Self(name: valid(NodeName("unnamed")), addresses: [], priority: .addressOwner),
    keys: [
      Key(
        "name", \.name, .name(), isRequired: true, example: "swarm1", "The node's name, preferably its host name."),
      Key(
        "address", \.addresses, .list(of: addressFormat), isRequired: true, example: "10.0.10.31",
        "The node's own address: the source of its advertisements, and how a node identifies itself in the file. For several networks, "
          + "or IPv4 and IPv6, a list: VRRP uses the one in the virtual address's network."),
      Key(
        "priority", example: "200",
        "1 to 254, or 255 for the owner of the addresses. Default: 250, 240, and so on, in order."
      ) { node, target in
        target.priority = valid(Priority(rawValue: UInt8(try Format.integer(1...255).read(node))))
      } write: { target, _ in
        "\(target.priority)"
      },
    ])

  /// Reads the list `nodes`. If it has no priorities, the nodes get those of their order.
  fileprivate static func readAll(_ list: YAMLNode) throws -> [Self] {
    var nodes = try list.readElements(keys.read)
    guard !nodes.isEmpty else { throw list.error("'nodes' is empty") }
    let hasExplicitPriority = list.elements.contains { $0["priority"] != nil }
    guard !hasExplicitPriority else { return nodes }
    for rank in nodes.indices { nodes[rank].priority = PriorityRules.implicitPriority(at: rank) }
    return nodes
  }

  private static let addressFormat = Format<IPAddress>.text(
    "the IP address of a host",
    hint: { text in
      guard let beforeSlash = text.split(separator: "/").first, let address = IPAddress(beforeSlash) else {
        if text.contains(where: \.isWhitespace) { return "write only the address, or several as a list: [A, B]" }
        return text.contains(where: \.isLetter) && !text.contains(":") ? "host names are not allowed" : nil
      }
      return AddressSlip.unusable(address) ?? "write '\(address)', without a prefix length"
    },
    parse: { text in
      guard let address = IPAddress(text), address.isUnicast, !address.isLoopback else { return nil }
      return address
    })
}

extension ClusterConfiguration.Control {
  static let keys = Mapping(
    path: "control", title: "Control", defaults: Self(),
    keys: [
      Key(
        "socket", \.socket, socketFormat, example: standardSocket,
        "The Unix socket that `vipctl` connects to. Default: `\(standardSocket)`."),
      Key(
        "listen", \.listen, listenFormat, example: "127.0.0.1:9112",
        "The IP address and port for monitoring, read-only, or `off`. Default: `127.0.0.1:9112`."),
    ])

  /// `sockaddr_un.sun_path` has 108 bytes, and the last one is 0.
  private static let socketFormat = Format.string("an absolute path of at most 107 bytes") { text in
    text.isAbsolutePath && text.utf8.count <= 107
  }

  private static let listenFormat = Format<ClusterConfiguration.Endpoint?>.text("an IP address and a port, or 'off'") {
    text in
    // `off` is valid and means no endpoint, while a plain nil rejects the text.
    if text.yamlBoolean == false { return .some(nil) }
    guard let service = try? HostAndPort(text[...], standardPort: nil),
      let address = IPAddress(service.host)
    else { return nil }
    return ClusterConfiguration.Endpoint(address: address, port: service.port)
  } write: { endpoint in
    endpoint?.description ?? "off"
  }
}
