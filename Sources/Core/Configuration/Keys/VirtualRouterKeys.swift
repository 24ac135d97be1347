// The keys of a virtual router.

import NetworkTypes
import RouterTypes
import TextOutput
import VRRP

extension ClusterConfiguration.VirtualRouterEntry {
  /// Read without the rest of the file: `nodes` and `track` are names, which `ClusterConfiguration.resolved` looks up.
  static let keys = Mapping(
    path: "virtual_routers", title: "Virtual router options",
    defaults: Self(
      name: valid(VirtualRouterName("unnamed")), vrid: valid(VRID(rawValue: 1)), addresses: [], candidates: []),
    keys: [
      Key(
        "name", \.name, .name(), isRequired: true, example: "ingress", "The virtual router's name."),
      Key(
        "vrid", \.advertisedVRID, byte.map({ valid(VRID(rawValue: $0)) }, back: { $0.rawValue }), isRequired: true,
        example: "12",
        "1 to 255. No other VRRP router on the network may use it."),
      Key(
        "addresses", \.addresses, .list(of: .mapping(VirtualAddress.keys)), isRequired: true,
        example: "[10.0.10.39/24]",
        "The virtual addresses, with prefix lengths. Each is a string, or a mapping if it is on another interface."),
      Key(
        "interval", \.configuredInterval, .optional(intervalFormat), example: "1s",
        "Time between advertisements, `10ms` to `40.95s`. After just over three intervals without an "
          + "advertisement, another node takes over. Default: `1s`. Use a shorter one only with `connections: keep`."),
      Key(
        "track", \.trackers, .list(of: trackerFormat), example: "[docker, proxy]",
        "The trackers that apply to this virtual router."),
      Key(
        "verify", \.verify, .optional(ClusterConfiguration.VerifyOptions.format), example: "{tcp: 443}",
        "Standbys connect to the virtual addresses once a second, and the status reports whether they respond. This "
          + "moves an address only with `failover`. It is off by default, because MySQL and fail2ban penalize empty connections."
      ),
      Key(
        "nodes", \.candidates, .list(of: candidateFormat), example: "[swarm2, swarm1]",
        "The nodes that participate, in order of preference. Default: all, in the file's order."),
      Key(
        "interface", \.interface, .optional(.interface), example: "ens160",
        "The interface that VRRP uses. Default: the one that has the node's address."),
      Key(
        "preempt", \.settings.preemption, preemptionFormat.or(Preemption.keys),
        example: "{after: 30s}",
        "When a node with a higher priority takes over from a healthy holder. Default: when it has been healthy for 10 s, or for 30 s "
          + "after a `swarm` check has recovered. `true`: immediately. `false`: never. Repeated failures make a node wait longer. "
          + "An unhealthy holder is replaced regardless, unless the failed check's weight is too small."),
      Key(
        "version", \.settings.version, .words(["3": .v3, "2": .v2]), example: "3",
        "The VRRP version: 3 (default), or 2."),
      Key(
        "password", \.password, .optional(passwordFormat.or(ClusterConfiguration.Password.keys)), example: "secret",
        "VRRPv2's password: up to 8 bytes, sent in clear text. Or a mapping, to keep it out of this file."),
      Key(
        "transport", \.settings.transport, .words(["unicast": .unicast, "multicast": .multicast]), example: "unicast",
        "`unicast` between the nodes of the file (default), or `multicast`."),
      Key(
        "checksum", \.settings.checksum, .words(["auto": .auto, "rfc9568": .rfc9568, "pseudo_header": .pseudoHeader]),
        example: "auto",
        "The form of VRRPv3's checksum over IPv4. `auto` (default) sends each peer the form that it sends itself; `rfc9568` and "
          + "`pseudo_header` set one. Both are accepted."),
      Key(
        "minimum_ttl", \.settings.minimumHopLimit, byte, example: "255",
        "Lowest TTL accepted. Default: 255, which rejects packets that crossed a router."),
      Key(
        "lease", \.settings.isLeased, .words(["on": true, "off": false]), example: "off",
        "`on` (default): if vipd crashes or hangs, the kernel removes the addresses. Only nodes with vipd and the cluster key "
          + "wait for that before they take over. `off`: the addresses stay."),
      Key(
        "connections", \.settings.keepsConnections, .words(["keep": true, "ignore": false]), example: "keep",
        "`ignore` (default): only the addresses move. `keep`: open TCP connections continue on the old holder after a planned "
          + "move, and their clients get a reset after a failure. This is right for web proxies, and wrong for databases. It "
          + "turns on the kernel's connection tracking. A stop of vipd keeps connections for only 15 s."),
      Key(
        "when_all_fail", \.settings.releasesWhenUnhealthy, .words(["keep": false, "release": true]), example: "keep",
        "If every node is unhealthy: `keep` (default) leaves the addresses on the best one, unless the failed tracker has "
          + "`weight: 0` or `primary`. `release` removes them from every node."),
      Key(
        "routes", \.routes, .list(of: Format(read: Route.keys.read, write: Route.keys.inline)),
        example: "[{to: default, via: 10.0.10.1}]",
        "Routes that are installed and removed with the addresses. Some outlive a killed vipd; see /usr/share/doc/vipd/guides/Hooks.md."
      ),
      Key(
        "notify", \.notify, .programs, example: "[/usr/local/bin/on-transition]",
        "A program's absolute path and arguments, as a list, or a list of such lists or mappings. It runs once for each new role, "
          + "with `VIPD_CLUSTER`, `VIPD_NODE`, `VIPD_VIRTUAL_ROUTER`, `VIPD_VRID`, `VIPD_ADDRESSES`, "
          + "`VIPD_FROM`, `VIPD_STATE`, `VIPD_ROLE`, `VIPD_REASON` and `VIPD_PEER` in its environment, and as JSON on its standard input."
      ),
      Key(
        "timeout", \.timeout, .duration(.milliseconds(100) ... .seconds(600)), example: "2m",
        "Time limit for each program in `notify`. Default: `30s`."),
    ])

  private static let byte = Format.integer(1...255).map({ UInt8($0) }, back: { Int($0) })

  private static let preemptionFormat = Format<Preemption>.words(["true": .immediate, "false": .never])

  /// A name in `track`. The weight is a placeholder, which `ClusterConfiguration.resolved` replaces.
  private static let trackerFormat = Format<TrackerName>.name()
    .map({ ClusterConfiguration.TrackedBy(tracker: $0, weight: 0) }, back: { $0.tracker })

  /// A name in `nodes`. The priority is a placeholder, which `ClusterConfiguration.resolved` replaces.
  private static let candidateFormat = Format<NodeName>.name()
    .map({ ClusterConfiguration.Participant(node: $0, priority: .addressOwner) }, back: { $0.node })

  private static let intervalFormat = Format<AdvertisementInterval> { node in
    let centiseconds = try Format.duration(.milliseconds(10) ... .milliseconds(40_950)).read(node) / .milliseconds(10)
    guard let whole = Int(exactly: centiseconds), let interval = AdvertisementInterval(centiseconds: whole) else {
      throw node.mismatch("a multiple of 10ms")
    }
    return interval
  } write: { interval in
    "\(interval)"
  }

  private static let passwordFormat = Format<ClusterConfiguration.Password> { node in
    // The message goes to the log, so it does not contain the password.
    guard let password = SimplePassword(try Format.anyText.read(node)) else {
      throw node.error("'password' must have at most 8 bytes", hint: "keepalived uses only the first 8")
    }
    return .text(password)
  } write: { password in
    valid(password.text).text.yamlString
  }
}

extension VirtualRouterSettings {
  /// `key: value` for each setting that is not the default, as the cluster file has it.
  public var lines: [String] {
    let mapping = ClusterConfiguration.VirtualRouterEntry.keys
    var router = mapping.defaults
    router.settings = self
    let others = mapping.lines(for: mapping.defaults)
    return mapping.lines(for: router).filter { line in !others.contains(line) }
  }
}

// MARK: - Mappings

extension VirtualAddress {
  static let keys = Mapping(
    path: "virtual_routers.addresses", title: "Address options",
    defaults: Self(valid(InterfaceAddress("0.0.0.0/0"))),
    keys: [
      Key(
        "address", \.address, addressFormat, isRequired: true, example: "203.0.113.9/28",
        "The address with its prefix length."),
      Key(
        "interface", \.interface, .optional(.interface), example: "eth1",
        "The interface for this address. Default: the one that VRRP uses, or another one with an address in the same network."
      ),
      Key(
        "label", \.label, .optional(labelFormat), example: "eth0:vip",
        "An IPv4 address's name in `ifconfig`. A change applies at the next takeover."
      ),
    ],
    finish: { node, virtual in
      if virtual.address.family == .ipv6, let label = node["label"] {
        throw label.error("only IPv4 addresses have labels", atKey: true)
      }
    })

  private static let labelFormat = Format.string("up to 15 characters without spaces") { text in
    text.isVisibleASCII && text.utf8.count <= 15
  }

  private static let addressFormat = Format.text(
    "an address that a host can have, with its prefix length",
    hint: AddressSlip.hint,
    parse: { text -> InterfaceAddress? in
      guard let address = InterfaceAddress(text), address.ip.isUnicast, !address.ip.isLoopback,
        address.prefixLength > 0, !address.isReserved
      else { return nil }
      return address
    })
}

extension InterfaceAddress {
  /// Whether it is the first or the last address of an IPv4 network: the network's own, or the broadcast address.
  /// Networks of one or two addresses have neither. RFC 3021
  public var isReserved: Bool {
    guard case .v4(let address) = ip, prefixLength < 31 else { return false }
    let hostMask = UInt32.max >> prefixLength
    return [0, hostMask].contains(address.rawValue & hostMask)
  }
}

extension Preemption {
  static let keys = Mapping(
    path: "virtual_routers.preempt", title: "Preemption options", defaults: Self.immediate,
    keys: [
      Key(
        "after", isRequired: true, example: "30s",
        "How long a node with a higher priority must have been healthy before it takes over."
      ) { node, preemption in
        preemption = .after(try Format.duration(.zero ... .seconds(86_400)).read(node))
      } write: { preemption, _ in
        preemption == .immediate || preemption == .never ? nil : preemption.delay.written
      }
    ])
}

extension ClusterConfiguration.Password {
  static let keys = Mapping(
    path: "virtual_routers.password", title: "Password from a systemd credential", defaults: Self.credential(""),
    keys: [
      Key(
        "credential", isRequired: true, example: "vrrp-password",
        "The name that `LoadCredential=` gives to the password in vipd's unit."
      ) { node, password in
        password = .credential(try Format.credentialName.read(node))
      } write: { password, _ in
        if case .credential(let name) = password { name.yaml } else { nil }
      }
    ])
}
