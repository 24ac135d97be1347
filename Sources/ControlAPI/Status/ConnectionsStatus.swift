// The connections of clients, in the status of a node.

import FailoverNode
import NetworkTypes
import TextOutput

public struct ConnectionsStatus: Codable, Sendable, Hashable {
  /// The number of connections that this node serves.
  public var open = 0
  /// How many of them are to addresses that it no longer holds.
  public var old = 0
  /// The oldest 100 of those.
  public var oldest: [Connection] = []
  /// Whether there are old connections, or handshakes may still add some.
  public var isKeeping = false
  /// The number of old connections on each other node that has any.
  public var oldElsewhere: [String: Int] = [:]
  /// Since vipd started: old connections that this node has given up, and lost ones that it has reset as the holder.
  public var abandoned = 0
  public var resets = 0
  /// Why this node cannot keep or forward connections; nil if it can.
  public var problem: String?
  /// The addresses with `connections: ignore`.
  public var ignored: [IPAddress] = []

  /// What follows from a problem.
  package static let consequence = "open connections end when an address moves"

  public struct Connection: Codable, Sendable, Hashable {
    /// `tcp` or `udp`.
    public var transport: String
    /// Addresses with ports.
    public var client: String
    public var server: String
    /// Time since this vipd first saw it.
    @Seconds public var age: Duration

    enum CodingKeys: String, CodingKey {
      case transport, client, server
      case age = "age_seconds"
    }
  }

  enum CodingKeys: String, CodingKey {
    case open, old, oldest, abandoned, resets, problem, ignored
    case isKeeping = "keeping"
    case oldElsewhere = "old_elsewhere"
  }

  package init() {}

  package init(_ summary: Connections.Summary, failure: HostNetworkFailure?, at now: Instant) {
    func text(_ address: IPAddress, _ port: UInt16) -> String {
      address.family == .ipv4 ? "\(address):\(port)" : "[\(address)]:\(port)"
    }
    (open, old, isKeeping) = (summary.open, summary.old?.count ?? 0, summary.old != nil)
    (oldElsewhere, abandoned, resets) = (summary.oldOfMembers, summary.abandoned, summary.resets)
    oldest = (summary.old ?? []).prefix(100).map { each, since in
      Connection(
        transport: "\(each.transport)", client: text(each.client, each.clientPort),
        server: text(each.address, each.port), age: now - since)
    }
    ignored = summary.ignored
    if let failure {
      problem = "\(failure)"
    } else if let address = summary.unreachable.first {
      problem =
        "\(address): this host has no address of its own on that interface (add one, or set `connections: ignore`)"
    } else if open >= Connections.capacity {
      problem = "connections: more than \(Connections.capacity) are open, and the others are not listed"
    }
  }

  /// `2 connections left: 10.0.10.80:51234 for 14 min`
  public var remainder: String {
    let examples = oldest.prefix(2).map { "\($0.client) for \($0.age.ageInWords)" } + (old > 2 ? ["…"] : [])
    return "\(counted(old, "connection")) left: \(examples.joined(separator: ", "))"
  }

  /// Why connections were given up, if a reload since the status `last` explains it.
  package func fileCause(since last: ConnectionsStatus?) -> String? {
    ignored.allSatisfy((last?.ignored ?? []).contains) ? nil : "the new cluster file does not keep them"
  }

  /// Lines for the log.
  package func news(since last: ConnectionsStatus) -> [String] {
    var lines: [String] = []
    if last.old == 0, old > 0 { lines.append("still serving \(counted(old, "old connection"))") }
    if abandoned > last.abandoned {
      let count = counted(abandoned - last.abandoned, "old connection")
      let cause = fileCause(since: last) ?? "this node is unhealthy or was cut off, or no holder forwards their packets"
      lines.append("gave up \(count): \(cause)")
    } else if last.old > 0, old == 0 {
      lines.append("no old connections are left")
    }
    if resets > last.resets { lines.append("reset \(counted(resets - last.resets, "connection")) that no node serves") }
    return lines
  }
}
