// The keys of what moves with the addresses: hooks and routes.

import NetworkTypes

extension ClusterConfiguration.Program {
  static let keys = Mapping<Self>(
    path: "virtual_routers.notify", title: "Hook options", defaults: Self([]),
    keys: [
      Key(
        "run", \.command, .command,
        example: "[/etc/keepalived/notify.sh, INSTANCE, VI_1, $STATE, $PRIORITY]",
        "The program's absolute path and its arguments. As in keepalived, the argument `$STATE` becomes MASTER, BACKUP, FAULT, or "
          + "STOP, and `$PRIORITY` this node's priority."),
      Key(
        "http", \.request,
        .optional(
          Format(read: ClusterConfiguration.Request.keys.read, write: ClusterConfiguration.Request.keys.inline)),
        example: "{url: https://api.example.com/assign}",
        "Instead of a program: an HTTP request. Its retries honor `Retry-After`."),
      Key(
        "when", example: "[active]",
        "The roles for which it runs: `active`, `backup`, `fault` (the node cannot participate, or vipd hangs), `stop` (vipd exits). Default: all for a "
          + "program, and `active` for a request."
      ) { node, program in
        program.roles = try rolesFormat.read(node)
      } write: { program, defaults in
        let isDefault = program.roles == defaults.roles && program.request == nil
        return isDefault ? nil : rolesFormat.write(program.roles)
      },
      Key(
        "retry", \.retries, .optional(.boolean), example: "true",
        "`true`: the hook is retried until it succeeds, and runs again after a partition or a restart of vipd. "
          + "`false`: it runs once for each change of role, and a failure is a warning. Default: `false` for a program, and `true` for a request."
      ),
      Key("nodes", \.nodes, .list(of: .name()), example: "[swarm1]", "The nodes on which it runs. Default: all."),
    ] + Key<Self>.forUser(\.user, of: "the program"),
    finish: { node, program in
      try requireOneKind(in: node)
      guard program.request != nil else { return }
      // By default, only the holder sends a request. Otherwise each Backup would ask the cloud for the address too.
      if node["when"] == nil { program.roles = [.active] }
    })

  /// Throws unless the entry is either a program or a request.
  static func requireOneKind(in node: YAMLNode) throws {
    try node.requireOne(of: ["run", "http"], hint: "use a list with an entry for each")
    if node["http"] != nil, let key = node["root"] ?? node["user"] {
      throw key.error("'\(key.key)' is only for 'run'", atKey: true)
    }
  }

  private static let rolesFormat = Format<[ClusterConfiguration.Role]>.list(
    of: .words(["active": .active, "backup": .backup, "fault": .fault, "stop": .stop]))
}

extension Key {
  /// The keys `root` and `user`, which both set `property`. `root: true` is the usual way to write `user: root`.
  static func forUser(_ property: any WritableKeyPath<Target, String?> & Sendable, of subject: String) -> [Key] {
    let root = Key(
      "root", example: "true",
      "`true`: \(subject) runs as root. It and the cluster file must be writable only by root."
    ) { node, target in
      if try Format.boolean.read(node) { target[keyPath: property] = "root" }
    } write: { target, _ in
      target[keyPath: property] == "root" ? "true" : nil
    }
    let user = Key(
      "user", example: "postgres",
      "The user as which \(subject) runs, with that user's groups and `HOME`. It must be writable only by root and this user. "
        + "Default: vipd-checks, in a sandbox."
    ) { node, target in
      guard target[keyPath: property] == nil else {
        throw node.error("'user' cannot be combined with 'root: true'", atKey: true)
      }
      target[keyPath: property] = try Format.userName.read(node)
    } write: { target, _ in
      guard let name = target[keyPath: property], name != "root" else { return nil }
      return name.yaml
    }
    return [root, user]
  }
}

extension Format<[ClusterConfiguration.Program]> {
  /// One program, or a list of them.
  static var programs: Format {
    let program = Format<ClusterConfiguration.Program>.mapping(ClusterConfiguration.Program.keys)
    let list = list(of: program)
    return Format { node in
      // A list that begins with a text is one command with its arguments.
      if case .sequence(let elements) = node.content, elements.first?.text == nil {
        return try list.read(node)
      }
      return [try program.read(node)]
    } write: { programs in
      list.write(programs)
    }
  }
}

extension Route {
  static let keys = Mapping(
    path: "virtual_routers.routes", title: "Route options", defaults: Self(to: valid(InterfaceAddress("0.0.0.0/0"))),
    keys: [
      Key(
        "to", \.destination, networkFormat, isRequired: true, example: "default",
        "A network with its prefix length, or `default`."),
      Key("via", \.gateway, .optional(addressFormat), example: "10.0.10.1", "The gateway."),
      Key(
        "interface", \.interface, .optional(.interface), example: "eth1",
        "The interface. Default: the one that reaches the gateway."),
      Key(
        "source", \.source, .optional(addressFormat), example: "10.0.10.39",
        "The source address of this host's own packets. Default: the virtual IPv4 address in the gateway's network, if there is one."
      ),
      Key(
        "metric", \.metric, .integer(0...Int(Int32.max)), example: "100",
        "The route with the lowest metric is used. Default: 0 for IPv4, and 1 for IPv6."),
      Key(
        "table", \.table, .integer(1...Int(Int32.max)), example: "100",
        "The routing table's number. Default: the main one."),
    ],
    finish: { node, route in
      let families = [route.gateway, route.source].compactMap { $0?.family }
      if node["to"]?.text == "default", families.first == .ipv6 { route.destination = valid(InterfaceAddress("::/0")) }
      guard families.allSatisfy({ $0 == route.destination.family }) else {
        throw node.error("the route has both IPv4 and IPv6 addresses", hint: "add a route for each family")
      }
      let gatewayImpliesInterface = route.gateway?.isLinkLocal == false
      guard route.interface != nil || gatewayImpliesInterface else {
        throw node.error(
          route.gateway == nil ? "missing key: 'via' or 'interface'" : "a link-local gateway needs an 'interface'")
      }
    })

  private static let addressFormat = Format<IPAddress>.text("an IP address") { text in
    guard let address = IPAddress(text), address.isUnicast else { return nil }
    return address
  }

  private static let networkFormat = Format<InterfaceAddress>.text(
    "a network with its prefix length, or 'default'",
    hint: {
      text in
      guard let address = InterfaceAddress(text) else { return nil }
      return "write '\(address.network)/\(address.prefixLength)'"
    },
    parse: { text in
      let numeric = text == "default" ? "0.0.0.0/0" : text
      guard let address = InterfaceAddress(numeric), address.ip == address.network else { return nil }
      return address
    },
    write: { network in
      let isDefaultRoute = network.prefixLength == 0 && network.family == .ipv4
      return isDefaultRoute ? "default" : "\(network)"
    })
}
