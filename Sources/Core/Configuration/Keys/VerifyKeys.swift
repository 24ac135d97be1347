// The key `verify`: how standbys look at a virtual address from outside, as a client does.

import NetworkTypes
import VRRP

extension ClusterConfiguration {
  /// The probe that a standby sends to a virtual address.
  public enum OutsideCheck: Sendable, Hashable {
    case tcp(port: UInt16)
    /// The connection goes to the virtual address. The URL's host is only for the Host header and the certificate.
    case http(HTTPCheck)

    public var port: UInt16 {
      switch self {
      case .tcp(let port): port
      case .http(let check): check.service.port
      }
    }
  }

  /// The value of the key `verify`.
  public struct VerifyOptions: Sendable, Hashable {
    public var check: OutsideCheck
    /// Whether a holder demotes itself if the standbys cannot connect to it: the key `failover`.
    public var failsOver = false
  }

  /// What `verify` means for one virtual router.
  public struct Verification: Sendable, Hashable {
    /// The time from one probe to the next. It is also the time limit of each.
    public static let interval = Duration.seconds(1)

    public var check: OutsideCheck
    /// The addresses to probe: at least one. Link-local addresses are left out, because clients do not connect to them.
    public var addresses: [IPAddress]
    /// The own addresses of each node that could take over, by its name; empty without `failover`.
    public var candidates: [String: [IPAddress]] = [:]

    public init(check: OutsideCheck, addresses: [IPAddress]) {
      self.check = check
      self.addresses = addresses
    }
  }

  /// What the standbys of a virtual router probe; nil without `verify`, or if all addresses are link-local.
  public func verification(of router: VirtualRouterEntry) -> Verification? {
    let global = router.addresses.map(\.ip).filter { !$0.isLinkLocal }
    guard let options = router.verify, !global.isEmpty else { return nil }
    var verification = Verification(check: options.check, addresses: global)
    guard options.failsOver else { return verification }
    let families = Set(global.map(\.family))
    for node in participants(in: router) {
      let own = node.addresses.filter { families.contains($0.family) && !$0.isLinkLocal }
      // An open port in one family says nothing about the other.
      if Set(own.map(\.family)) == families { verification.candidates[node.name.rawValue] = own }
    }
    return verification
  }

  /// Why `failover: true` can never demote a holder of this virtual router; nil if it can.
  func obstacleToDemotion(in router: VirtualRouterEntry) -> String? {
    if participants(in: router).count < 2 { return "there is no standby" }
    if router.trackers.contains(where: { tracker(named: $0.tracker)?.isPrimary == true }) {
      return "only the primary may hold the addresses"
    }
    let candidates = verification(of: router)?.candidates ?? [:]
    return candidates.count < 2 ? "no successor has an address of its own in each family of the virtual addresses" : nil
  }
}

private let httpFormat = Format.mapping(ClusterConfiguration.HTTPCheck.keys)

extension ClusterConfiguration.VerifyOptions {
  static let format = Format<Self>(read: keys.read, write: keys.inline)

  static let keys = Mapping(
    path: "virtual_routers.verify", title: "External checks", defaults: Self(check: .tcp(port: 0)),
    keys: [
      Key("tcp", example: "443", "A port that must accept connections on each virtual address.") { node, options in
        options.check = .tcp(port: UInt16(try Format.integer(1...65_535).read(node)))
      } write: { options, _ in
        if case .tcp(let port) = options.check { "\(port)" } else { nil }
      },
      Key(
        "http", example: "https://www.example.com/ping",
        "A URL, or a mapping as for a tracker. The request goes to each virtual address, whatever host the URL names."
      ) { node, options in
        if let socket = node["socket"] {
          throw socket.error("'verify' connects to the virtual address", atKey: true, hint: "remove 'socket'")
        }
        options.check = .http(try httpFormat.read(node))
      } write: { options, _ in
        if case .http(let request) = options.check { httpFormat.write(request) } else { nil }
      },
      Key(
        "failover", \.failsOver, .boolean, example: "true",
        "`true`: a holder is demoted if no standby can connect to the address, but a standby's own port is open. "
          + "It then ranks behind the healthy nodes in this virtual router. The default weights of trackers double."),
    ],
    finish: { node, _ in
      try node.requireOne(of: ["tcp", "http"])
    })
}
