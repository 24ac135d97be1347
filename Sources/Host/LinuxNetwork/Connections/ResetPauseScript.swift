// Builds the nft scripts that stop a holder's kernel, for a moment, from resetting connections that it does not know.
//
// While a holder is stalled, as in a paused virtual machine, another node takes over and accepts connections. When
// the holder runs again, its kernel would answer their packets with TCP resets or ICMP errors. With `connections:
// keep`, these rules drop such answers until the other node's list of connections arrives.
//
// The table exists only for that moment. It needs no connection tracking, and each address has a timeout.

import NetworkTypes

/// The table of one cluster and one address family.
struct ResetPauseScript {
  let family: IPFamily
  let name: String

  private var ip: String { family == .ipv4 ? "ip" : "ip6" }
  private var table: String { "\(ip) \(name)" }
  private var addresses: NamedSet { NamedSet("addresses", in: table, key: "\(ip) saddr", options: "flags timeout;") }

  /// The script that deletes the table, and fails if the table does not exist.
  var removal: String { "delete table \(table)\n" }

  /// The script that deletes the table, and also succeeds if the table does not exist.
  func removalIfPresent(isOwned: Bool) -> String { addition(isOwned: isOwned) + "\n" + removal }

  private func addition(isOwned: Bool) -> String { "add table \(table)" + (isOwned ? " { flags owner; }" : "") }

  /// The script that creates the table.
  ///
  /// The chain comes after source NAT, so it also sees the answers of containers. The answer to a segment of an unknown
  /// connection is the only reset without ACK (RFC 9293 §3.10.7.1), so a closed port still refuses new clients.
  /// "Fragmentation needed" passes too.
  ///
  /// - Parameter isOwned: whether the table ends with this process.
  func definition(isOwned: Bool) -> String {
    """
    \(addition(isOwned: isOwned))
    \(addresses.definition)
    add chain \(table) outgoing { type filter hook postrouting priority 300; }
    add rule \(table) outgoing \(ip) saddr @addresses tcp flags & (rst | ack) == rst drop
    add rule \(table) outgoing \(ip) saddr @addresses \(icmpRefusalMatch) drop

    """
  }

  /// The nft expression that matches ICMP's "destination unreachable", except IPv4's code 4, "fragmentation needed".
  private var icmpRefusalMatch: String {
    family == .ipv4 ? "icmp type destination-unreachable icmp code != 4" : "icmpv6 type destination-unreachable"
  }

  /// Replaces the addresses, each with the time that is left for it.
  func update(to pauses: [IPAddress: Duration]) -> String {
    // A timeout of 0 would mean that the element never expires.
    let elements = pauses.map { address, timeLeft in
      let milliseconds = max(1, Int(timeLeft / .milliseconds(1)))
      return "\(address) timeout \(milliseconds)ms"
    }
    return addresses.replacingAll(with: elements)
  }
}
