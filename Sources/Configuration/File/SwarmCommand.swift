// The arguments with which vipd runs in a Docker Swarm without a cluster file: `vipd 192.168.20.39/24 proxy`. They stand for a file
// with the defaults for a Swarm.

import NetworkTypes

/// `vipd [ADDRESS… [SERVICE]] [LISTEN] [--labels RANGE]… [--interval TIME] [--keep-connections]`
public struct SwarmCommand: Sendable, Hashable, CustomStringConvertible {
  /// They move together. The last byte of the first one is the VRID.
  private let addresses: [InterfaceAddress]
  /// The reverse proxy, if the addresses should only be on a host with one of its containers.
  private let service: String?
  /// Where other hosts find the live page and the metrics, such as `0.0.0.0:9112`.
  private let listen: String?
  /// As the cluster file has it, which also checks it.
  private let interval: String?
  private let keepsConnections: Bool
  /// For the key `labels`, which checks them.
  private let ranges: [String]

  /// - Parameter words: the arguments that are not options.
  /// - Returns: Nil if they are not addresses with their prefix lengths, then a service, and then an address with a port. With
  ///   `ranges`, there may be none.
  public init?(_ words: [String], ranges: [String] = [], interval: String? = nil, keepsConnections: Bool = false) {
    var words = words[...]
    listen = words.last.map { $0.contains(":") && !$0.contains("/") } == true ? words.popLast() : nil
    service = words.last?.contains("/") == false ? words.popLast() : nil
    addresses = words.compactMap { InterfaceAddress($0) }
    self.ranges = ranges
    self.interval = interval
    self.keepsConnections = keepsConnections
    let areUsable = addresses.allSatisfy { $0.prefixLength > 0 && $0.address.bytes.last != 0 }
    // Docker allows no dots in the name of a service, so this is an address without its prefix length.
    let isServiceName = service.flatMap { name in IPAddress(name) } == nil
    guard !addresses.isEmpty || !ranges.isEmpty && service == nil, Set(addresses).count == words.count, areUsable,
      isServiceName
    else { return nil }
  }

  /// Reads a ``description``, which the status has in place of a file's path. Nil for a path.
  public init?(description: String) {
    let all = description.split(separator: " ").map(String.init)
    guard all.first == "vipd" else { return nil }
    self.init(
      Array(all.dropFirst().prefix { !$0.hasPrefix("--") }),
      ranges: zip(all, all.dropFirst()).filter { option, _ in option == "--labels" }.map(\.1),
      interval: all.drop { $0 != "--interval" }.dropFirst().first,
      keepsConnections: all.contains("--keep-connections"))
  }

  /// The command line.
  public var description: String {
    let labels: [String?] = ranges.map { "--labels \($0)" }
    let rest =
      [service, listen] + labels + [interval.map { "--interval \($0)" }, keepsConnections ? "--keep-connections" : nil]
    return (["vipd"] + addresses.map(\.description) + rest.compactMap(\.self)).joined(separator: " ")
  }

  /// The cluster file that it stands for.
  public var fileText: String {
    let labels = ["range: [\(ranges.map(\.yaml).joined(separator: ", "))]", interval.map { "interval: \($0.yaml)" }]
    let lines: [String?] = [
      "cluster: swarm",
      "nodes: swarm",
      listen.map { "control: {listen: \($0.yaml)}" },
      ranges.isEmpty ? nil : "labels: {\(labels.compactMap(\.self).joined(separator: ", "))}",
    ]
    return (lines + (addresses.isEmpty ? [] : virtualRouterLines)).compactMap(\.self).joined(separator: "\n") + "\n"
  }

  /// Whether it has addresses of its own, and not only ranges for labels.
  public var hasAddresses: Bool { !addresses.isEmpty }

  private var virtualRouterLines: [String?] {
    [
      "trackers:",
      service.map { "  proxy: {docker: {service: \($0.yaml)}}" },
      "  swarm: {swarm: on}",
      "virtual_routers:",
      "  - name: ingress",
      "    vrid: \(addresses[0].address.bytes.last ?? 0)",
      "    addresses: [\(addresses.map(\.description.yaml).joined(separator: ", "))]",
      "    track: [\(service == nil ? "" : "proxy, ")swarm]",
      interval.map { "    interval: \($0.yaml)" },
      keepsConnections ? "    connections: keep" : nil,
    ]
  }
}
