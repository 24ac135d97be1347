// The packet filter's part in keeping connections, in nft's language. The chains never change: `ConnectionRules` fills the sets.
//
// Whether the kernel has the address decides between forwarding and keeping, so the rules can be in place before it moves. Each rule
// depends on an element with a timeout. So the table outlives a restart of vipd, but has no effect after the lease.

import NetworkTypes

/// The table of one cluster and one address family.
struct RuleScript {
  /// Marks tickles, and the packets that a routing rule delivers to this host although it no longer holds their address.
  static let mark: UInt32 = 0x7600_0070

  let family: IPFamily
  let name: String

  private var ip: String { family == .ipv4 ? "ip" : "ip6" }
  private var table: String { "\(ip) \(name)" }
  private var address: String { "\(family.rawValue)_addr" }
  private var key: String { "\(ip) daddr . th dport . \(ip) saddr . th sport . meta l4proto" }
  private var keyType: String { "\(address) . inet_service . \(address) . inet_service . inet_proto" }
  /// `dup` lowers the TTL, but does not check it. Two nodes may send a packet to each other for a moment.
  private var send: String { (family == .ipv4 ? "ip ttl" : "ip6 hoplimit") + " > 1 dup to" }
  private let isSYN = "tcp flags & (syn | ack) == syn"
  private let isNotSYN = "tcp flags & (syn | ack) != syn"

  var removal: String { "delete table \(table)\n" }
  /// Works whether the table exists or not.
  var deletion: String { "add table \(table)\n" + removal }

  /// Keeps the elements if the table exists. Connection tracking has priority -200, destination NAT -100, and source NAT 100.
  var definition: String {
    """
    add table \(table)
    flush table \(table)
    table \(table) {
      set forwarded { type \(address); flags timeout; }
      map keepers { type \(address) : \(address); flags timeout; }
      map predecessors { type \(address) : \(address); flags timeout; }
      map elsewhere { type \(keyType) : \(address); }
      set reused { type \(keyType); flags dynamic, timeout; timeout 5s; size 4096; }
      set kept { type \(address); flags timeout; }
      set carriers { type \(address) . ifname; flags timeout; }
      set here { type \(keyType); }
    \(holderChains)
    \(keeperChains)
      chain before_nat {
        type filter hook prerouting priority -150
        \(ip) daddr @forwarded fib daddr type local goto as_holder
        \(ip) daddr @kept fib daddr type != local goto as_keeper
      }
      chain after_nat {
        type filter hook prerouting priority -90
        \(ip) daddr @kept ct direction reply meta mark set \(Self.mark)
        \(family == .ipv4 ? "ip saddr @forwarded iiftype != loopback ct direction reply fib saddr type local goto from_keeper" : "")
      }
    }

    """
  }

  private var holderChains: String {
    """
      chain to_keeper {
        # The client has begun a new connection from the same port.
        \(isSYN) add @reused { \(key) } accept
        \(key) @reused ct state established accept
        \(send) \(key) map @elsewhere
        drop
      }
      chain to_predecessor {
        \(send) \(ip) daddr map @predecessors
        drop
      }
      chain as_holder {
        \(key) @elsewhere goto to_keeper
        \(ip) daddr @predecessors \(isNotSYN) ct state new, invalid goto to_predecessor
        \(family == .ipv4 ? "icmp type destination-unreachable" : "icmpv6 type packet-too-big") ct state invalid \(send) \(ip) daddr map @keepers
      }
      # This host's containers have the address that the keeper knows only after source NAT.
      chain from_containers {
        type filter hook input priority 150
        \(ip) daddr @forwarded \(key) @elsewhere goto to_keeper
      }
      # Answers to this host's programs. IPv4's routing would drop them, because their source is an address of this host.
      chain from_keeper {
        \(send) \(ip) daddr
        drop
      }
    """
  }

  private var keeperChains: String {
    """
      chain as_keeper {
        \(isNotSYN) \(key) @here meta mark set \(Self.mark) accept
        meta l4proto udp \(key) @here meta mark set \(Self.mark) accept
        \(ip) daddr . iifname != @carriers accept
        ct state established, related meta mark set \(Self.mark) accept
        # Another node may have this connection, so it must not get a reset.
        \(isNotSYN) drop
        # A new client that has not noticed the move yet.
        ct state new \(send) \(ip) daddr
        drop
      }
      chain from_programs {
        type route hook output priority -90
        \(ip) daddr != @kept accept
        \(isSYN) accept
        \(key) @here meta mark set \(Self.mark)
        ct direction reply meta mark set \(Self.mark)
      }
    """
  }

  /// A table that ends with this process. It answers for connections that were tickled, before any firewall can drop the packet.
  var resets: String {
    """
    table \(table) {
      flags owner
      set tickled { type \(keyType); flags dynamic, timeout; timeout 2s; }
      # A rule that uses connection tracking turns it on.
      chain tracking { ct state new; }
      chain outgoing {
        type filter hook output priority -300
        meta mark \(Self.mark) oiftype != loopback notrack update @tickled { \(ip) saddr . th sport . \(ip) daddr . th dport . meta l4proto }
      }
      chain incoming {
        type filter hook prerouting priority -310
        \(key) != @tickled accept
        \(isSYN) delete @tickled { \(key) } accept
        tcp flags & ack == ack reject with tcp reset
      }
    }

    """
  }

  /// Whether these rules need this table.
  func isNeeded(for rules: ConnectionRules) -> Bool { !own(rules.kept).isEmpty || !own(rules.keepers).isEmpty }

  /// Changes the elements, and renews the lease.
  func update(from old: ConnectionRules?, to new: ConnectionRules) -> String {
    let lease = "timeout \(new.lease.components.seconds)s"
    let forwarded = own(new.keepers).map { "\($0.key) \(lease)" }
    // Only adding an element that was not there sets its timeout.
    let renewal =
      new.isComplete
      ? "flush set \(table) forwarded\n"
      : edit("add", "forwarded", forwarded) + edit("delete", "forwarded", own(new.keepers).map { "\($0.key)" })
    let (here, elsewhere) = (old?.here ?? [], old?.elsewhere ?? [:])
    return [
      renewal, edit("add", "forwarded", forwarded),
      replace("map", "keepers", own(new.keepers).map { "\($0) \(lease) : \($1)" }),
      replace("map", "predecessors", own(new.predecessors).map { "\($0) \(lease) : \($1)" }),
      replace("set", "kept", own(new.kept).map { "\($0.key) \(lease)" }),
      replace("set", "carriers", own(new.kept).map { "\($0) . \"\($1.name)\" \(lease)" }),
      edit("delete", "here", here.subtracting(new.here).compactMap(element)),
      edit("add", "here", new.here.subtracting(here).compactMap(element)),
      edit("delete", "elsewhere", elsewhere.filter { new.elsewhere[$0] != $1 }.keys.compactMap(element)),
      edit(
        "add", "elsewhere",
        new.elsewhere.filter { elsewhere[$0] != $1 }.compactMap { each, hop in element(each).map { "\($0) : \(hop)" } }),
    ].joined()
  }

  private func own<Value>(_ all: [IPAddress: Value]) -> [IPAddress: Value] { all.filter { $0.key.family == family } }

  private func element(_ each: ClientConnection) -> String? {
    guard each.address.family == family else { return nil }
    return "\(each.address) . \(each.port) . \(each.client) . \(each.clientPort) . \(each.transport.rawValue)"
  }

  private func edit(_ verb: String, _ set: String, _ elements: [String]) -> String {
    elements.isEmpty ? "" : "\(verb) element \(table) \(set) { \(elements.joined(separator: ",\n")) }\n"
  }

  private func replace(_ kind: String, _ set: String, _ elements: [String]) -> String {
    "flush \(kind) \(table) \(set)\n" + edit("add", set, elements)
  }
}
