// The part of a node's status that describes client connections.

import Connections
import NetworkTypes
import ProblemTypes
import TextOutput

/// The state of `connections: keep` on one node.
public struct ConnectionsStatus: Codable, Sendable, Hashable {
  private static let maxListed = 100
  private static let maxExamples = 2

  /// The number of connections that this node serves.
  public var open = 0
  /// The number of old connections: open ones to addresses that this node no longer holds.
  public var old = 0
  /// The oldest of the old connections, at most 100.
  public var oldest: [Connection] = []
  /// Whether there are old connections, or handshakes may still add some.
  public var isKeeping = false
  /// The number of old connections on each other node that has any.
  public var oldElsewhere: [String: Int] = [:]
  /// The number of old connections that this node has given up since vipd started.
  public var abandoned = 0
  /// The number of lost connections that this node has reset as the holder since vipd started.
  public var resets = 0
  /// Why this node cannot keep or forward connections; nil if it can.
  public var problem: String?
  /// Set while the kernel's table for connection tracking is nearly full.
  public var trackingWarning: String?
  /// The addresses without `connections: keep`.
  public var ignored: [IPAddress] = []

  /// What `problem` means for clients, for messages.
  public static let consequence: String = Problem.Kind.connections.consequence

  public struct Connection: Codable, Sendable, Hashable {
    /// The client's address and port.
    public var client: String
    /// The virtual address and port.
    public var server: String
    /// Time since this vipd first saw the connection.
    @Seconds public var age: Duration

    enum CodingKeys: String, CodingKey {
      case client, server
      case age = "age_seconds"
    }
  }

  enum CodingKeys: String, CodingKey {
    case open, old, oldest, abandoned, resets, problem, ignored
    case isKeeping = "keeping"
    case trackingWarning = "tracking_warning"
    case oldElsewhere = "old_elsewhere"
  }

  public init() {}

  public init(_ summary: Connections.Summary, failure: HostNetworkFailure?, at now: Instant) {
    func text(_ address: IPAddress, _ port: UInt16) -> String {
      HostAndPort(host: "\(address)", port: port).description
    }
    open = summary.open
    old = summary.old?.count ?? 0
    isKeeping = summary.old != nil
    oldElsewhere = summary.oldOfMembers
    abandoned = summary.abandoned
    resets = summary.resets
    oldest = (summary.old ?? []).prefix(Self.maxListed).map { connection, since in
      Connection(
        client: text(connection.client, connection.clientPort), server: text(connection.address, connection.port),
        age: now - since)
    }
    ignored = summary.ignored
    if let failure {
      problem = "\(failure)"
    } else if let obstacle = summary.obstacle {
      problem = Self.text(for: obstacle)
    } else if open >= Connections.capacity {
      problem = "connections: more than \(Connections.capacity) are open, and the others are not listed"
    }
  }

  private static func text(for obstacle: ConnectionSettings.KeepingObstacle) -> String {
    switch obstacle {
    case .noOwnAddress(let address):
      "\(address): this host has no address of its own on that interface (add one, or remove `connections: keep`)"
    case .foreignCopy(let address, let interface):
      "\(address) is also on \(interface), and vipd does not change that one (remove `connections: keep`)"
    case .vrf(let address, let interface):
      "\(address): \(interface) is in a VRF, where vipd cannot see or keep connections (remove `connections: keep`)"
    }
  }

  /// Warns if a table with this many entries is nearly full. When it is full, the kernel drops new connections.
  public mutating func warnIfTrackingTableIsNearlyFull(entries: Int, limit: Int) {
    let eightyPercent = limit / 5 * 4
    guard limit > 0, entries >= eightyPercent else { return }
    trackingWarning =
      "new clients may be refused: the conntrack table is at least 80 % full (raise net.netfilter.nf_conntrack_max, now \(limit))"
  }

  /// The values of `problem` and `trackingWarning`, as problems for the node's status.
  public var problems: [Problem] {
    let notKept = problem.map { cause in Problem(.connections, "connections are not kept: \(cause)") }
    return [notKept, trackingWarning.map { text in Problem(.connectionTracking, text) }].compactMap(\.self)
  }

  /// The old connections in words: `2 connections left: 10.0.10.80:51234 for 14 min`
  public var remainder: String {
    var examples = oldest.prefix(Self.maxExamples).map { "\($0.client) for \($0.age.ageInWords)" }
    if old > Self.maxExamples { examples.append("…") }
    return "\(counted(old, "connection")) left: \(examples.joined(separator: ", "))"
  }

  /// Why connections were given up, if a reload since the status `last` explains it.
  public func fileCause(since last: ConnectionsStatus) -> String? {
    let ignoresMore = ignored.contains { !last.ignored.contains($0) }
    return ignoresMore ? "the new cluster file does not keep them" : nil
  }

  /// Lines for the log about what has changed since the status `last`.
  public func news(since last: ConnectionsStatus) -> [String] {
    var lines: [String] = []
    if last.trackingWarning == nil, let trackingWarning { lines.append(trackingWarning) }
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
