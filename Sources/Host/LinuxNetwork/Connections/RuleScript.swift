// The packet filter's part in keeping connections, in nft's language. The chains never change: `ConnectionRules` fills
// the sets.
//
// Whether the kernel has the address decides between forwarding and keeping, so the rules can be in place before it
// moves. Each rule depends on an element with a timeout. So the table outlives a restart of vipd, but has no effect
// after the lease.
//
// `dup` sends a packet without showing it to this host's input and forward chains. So each use must lead only where the
// sender could have sent the packet itself, or belong to a connection that a firewall has accepted. A comment at each
// one says which.
//
// A keeper is a former holder that still serves its old connections; the holder forwards their packets to it. The
// predecessor is the node that held the address just before a move. The set `carriers` pairs each virtual address with
// its interface. The sets `kept`, `here`, `elsewhere`, and `keepers` are explained at the fields of `ConnectionRules`
// with these names.

import NetworkTypes

/// The table of one cluster and one address family.
struct RuleScript {
  /// The packet mark of tickle ACKs: segments that make a client reply, so that its connection can be reset.
  static let tickleMark: UInt32 = 0x3600_0070
  /// The bit of the packet mark with which a routing rule delivers a packet to this host, although it no longer holds
  /// the address. A firewall may use the mark too. So the bit is set after all its rules before routing, and cleared
  /// before all its rules after that.
  static let deliveryBit: UInt32 = 0x4000_0000
  /// The mark of a keeper's tickles for its own clients. Over IPv6, such a client may use the kept address itself.
  static let nearbyTickleMark = tickleMark | deliveryBit

  let family: IPFamily
  let name: String

  private var ip: String { family == .ipv4 ? "ip" : "ip6" }
  private var table: String { "\(ip) \(name)" }
  /// The nft expression for a packet's connection: the virtual address and its port, then the client and its port.
  private var key: String { "\(ip) daddr . tcp dport . \(ip) saddr . tcp sport" }
  /// The same for a packet to the client.
  private var replyKey: String { "\(ip) saddr . tcp sport . \(ip) daddr . tcp dport" }
  /// The statement that sends a packet to a next hop if its TTL allows that. `dup` lowers the TTL, but does not check
  /// it. Two nodes may send a packet to each other for a moment.
  private var send: String { (family == .ipv4 ? "ip ttl" : "ip6 hoplimit") + " > 1 dup to" }
  /// The nft expression that matches a packet that has arrived on the interface of its virtual address.
  private var interfaceMatch: String { "\(ip) daddr . iifname @carriers" }
  private let deliver = "meta mark set meta mark | \(Self.deliveryBit)"
  private let clearDelivery = "meta mark set meta mark & \(~Self.deliveryBit)"
  private let synMatch = "tcp flags & (syn | ack) == syn"
  private let nonSYNMatch = "tcp flags & (syn | ack) != syn"

  /// The sets and maps of the table for old connections.
  private enum SetName: String, CaseIterable {
    case forwarded, keepers, predecessors, inherited, elsewhere, listed, reused, kept, carriers, own, here
  }

  private func set(_ name: SetName) -> NamedSet {
    func declare(_ key: String, value: String? = nil, options: String = "") -> NamedSet {
      NamedSet(name.rawValue, in: table, key: key, value: value, options: options)
    }
    let address = "\(ip) daddr"
    return switch name {
    case .forwarded, .inherited, .kept: declare(address, options: "flags timeout;")
    case .keepers, .predecessors: declare(address, value: address, options: "flags timeout;")
    case .carriers: declare("\(address) . iifname", options: "flags timeout;")
    case .own: declare(address)
    case .listed, .here: declare(key)
    case .elsewhere: declare(key, value: address)
    case .reused: declare(key, options: "flags dynamic, timeout; timeout 5s; size 4096;")
    }
  }

  /// The script that deletes the table, and fails if the table does not exist.
  var removal: String { "delete table \(table)\n" }
  /// The script that deletes the table, and also succeeds if the table does not exist.
  var removalIfPresent: String { "add table \(table)\n" + removal }

  /// The script that creates the table for old connections. It keeps the elements if the table exists. Connection
  /// tracking has priority -200, destination NAT -100, and source NAT 100.
  ///
  /// Before Linux 6.5, a rule cannot ask whether a map has a key. So `inherited` has the keys of `predecessors`, and
  /// `listed` those of `elsewhere`. The sets are outside of the table's block, where libnftables 0.9.8 would crash.
  var definition: String {
    """
    add table \(table)
    flush table \(table)
    \(SetName.allCases.map { set($0).definition }.joined())
    table \(table) {
    \(holderChains)
    \(keeperChains)
      chain before_nat {
        type filter hook prerouting priority -150
        \(ip) daddr @forwarded fib daddr type local goto as_holder
        \(ip) daddr @kept fib daddr type != local goto as_keeper
      }
    }

    """
  }

  /// The chains with which the holder forwards old connections to their keeper, the node that still serves them.
  private var holderChains: String {
    """
      # The keeper's firewall has accepted this connection, and sees the packet.
      chain to_keeper {
        # The client has begun a new connection from the same port.
        \(synMatch) add @reused { \(key) } accept
        \(key) @reused ct state established accept
        \(send) \(key) map @elsewhere
        drop
      }
      chain to_predecessor {
        \(send) \(ip) daddr map @predecessors
        drop
      }
      # These packets stay on the network that they came from, or this host has sent them.
      chain from_carrier {
        \(key) @listed goto to_keeper
        \(ip) daddr @inherited \(nonSYNMatch) ct state new, invalid goto to_predecessor
        \(family == .ipv4 ? "icmp type destination-unreachable" : "icmpv6 type packet-too-big") ct state invalid \(send) \(ip) daddr map @keepers
      }
      chain as_holder {
        \(interfaceMatch) goto from_carrier
        iiftype loopback goto from_carrier
        # From another network, only listed connections, and only if their client is in that direction.
        \(key) @listed fib saddr . iif oif exists goto to_keeper
      }
      # This host's containers have the address that the keeper knows only after source NAT.
      chain from_containers {
        type filter hook input priority 150
        \(ip) daddr @forwarded \(key) @listed goto to_keeper
      }
    \(family == .ipv4 ? ownClientChains : "")
    """
  }

  /// The chains for a keeper's answers to this host's programs and containers. IPv4's routing would drop them, because
  /// their source is an address of this host.
  private var ownClientChains: String {
    """
      # Any host can forge both directions of a connection. But if its answers go to this host's own address, this host has begun it,
      # or has let it pass its forward chain and source NAT.
      chain from_keeper {
        ct reply ip daddr != @own accept
        \(send) ip daddr
        drop
      }
      chain after_nat {
        type filter hook prerouting priority -90
        ip saddr @forwarded ip saddr . iifname @carriers ip protocol tcp ct direction reply fib saddr type local goto from_keeper
      }
    """
  }

  /// The chains with which a keeper receives the packets of its old connections.
  private var keeperChains: String {
    """
      chain as_keeper {
        \(nonSYNMatch) \(key) @here accept
        \(ip) daddr . iifname != @carriers accept
        meta l4proto tcp ct state established accept
        ct state related accept
        # Another node may have this connection, so it must not get a reset.
        \(nonSYNMatch) drop
        # A client that has not noticed the move yet. Its packet goes to the holder, on the network that it came from.
        ct state new, established fib daddr . iif oif exists \(send) \(ip) daddr
        drop
      }
      chain before_routing {
        type filter hook prerouting priority 1000
        \(ip) daddr != @kept accept
        meta l4proto udp accept
        \(nonSYNMatch) \(key) @here \(deliver)
        \(interfaceMatch) ct state established, related \(deliver)
        ct direction reply \(deliver)
      }
      chain from_programs {
        type route hook output priority 1000
        # The address is on the loopback interface only for TCP. A tunnel must not continue to use it.
        \(ip) saddr @kept meta l4proto udp fib saddr type != local drop
        \(ip) daddr != @kept accept
        meta l4proto udp accept
        \(synMatch) accept
        \(key) @here \(deliver)
        ct direction reply \(deliver)
      }
      chain after_routing {
        type filter hook input priority -1000
        \(ip) daddr @kept \(clearDelivery)
      }
      chain after_own_routing {
        type filter hook postrouting priority -1000
        \(ip) daddr @kept \(clearDelivery)
      }
    """
  }

  /// A script that succeeds if the kernel can remove a table when its process ends (Linux 5.12). For a dry run.
  var ownershipTrial: String { "add table \(table) { flags owner; }\n" }

  /// A script that succeeds if the table of ``resetsDefinition(isOwned:)`` exists. Changes nothing.
  var resetsTrial: String { "add chain \(table) tracking\n" }

  /// The script that creates the table for resets. When a client replies to a tickle ACK (see `tickleMark`), the table
  /// answers with a reset, before any firewall can drop the reply.
  ///
  /// - Parameter isOwned: whether the table ends with this process.
  func resetsDefinition(isOwned: Bool) -> String {
    """
    table \(table) {
      \(isOwned ? "flags owner" : "")
      set tickled { typeof \(key); flags dynamic, timeout; timeout 2s; }
      set nearby { typeof \(key); flags dynamic, timeout; timeout 1s; }
      # A rule that uses connection tracking turns it on.
      chain tracking { ct state new; }
      chain outgoing {
        type filter hook output priority -300
        meta mark \(Self.tickleMark) oiftype != loopback notrack update @tickled { \(replyKey) }
      }
      chain own_clients {
        type route hook output priority -301
        meta mark \(Self.nearbyTickleMark) notrack update @nearby { \(replyKey) } accept
        \(key) @nearby tcp flags & (rst | ack) == ack reject with tcp reset
        \(replyKey) @nearby tcp flags & rst == rst notrack \(deliver)
      }
      chain incoming {
        type filter hook prerouting priority -310
        \(key) @nearby tcp flags & (rst | ack) == ack reject with tcp reset
        \(key) != @tickled accept
        \(synMatch) delete @tickled { \(key) } accept
        # Not after this host has yielded the address.
        tcp flags & ack == ack fib daddr type local reject with tcp reset
      }
    }

    """
  }

  /// Whether these rules need this table.
  func isNeeded(for rules: ConnectionRules) -> Bool {
    !inFamily(rules.kept).isEmpty || !inFamily(rules.keepers).isEmpty
  }

  /// The script that changes the elements of the sets, and renews the lease.
  func update(from old: ConnectionRules?, to new: ConnectionRules) -> String {
    let lease = "timeout \(new.lease.components.seconds)s"
    let keepers = inFamily(new.keepers)
    let predecessors = inFamily(new.predecessors)
    let ownAddresses = new.ownAddresses.filter { $0.family == family }
    let forwarded = keepers.keys.map { address in "\(address) \(lease)" }
    // Only adding an element that was not there sets its timeout, so the elements are removed first.
    let forwardedRemoval =
      if new.isComplete {
        set(.forwarded).replacingAll(with: [])
      } else {
        set(.forwarded).adding(forwarded) + set(.forwarded).deleting(keepers.keys.map(\.description))
      }
    let carriers = inFamily(new.interfaces).map { address, name in "\(address) . \"\(name)\" \(lease)" }
    let oldElsewhere = old?.elsewhere ?? [:]
    let oldHere = old?.here ?? []
    return [
      forwardedRemoval,
      set(.forwarded).adding(forwarded),
      set(.keepers).replacingAll(with: keepers.map { address, hop in "\(address) \(lease) : \(hop)" }),
      set(.predecessors).replacingAll(with: predecessors.map { address, hop in "\(address) \(lease) : \(hop)" }),
      set(.inherited).replacingAll(with: predecessors.keys.map { address in "\(address) \(lease)" }),
      set(.kept).replacingAll(with: inFamily(new.kept).keys.map { address in "\(address) \(lease)" }),
      set(.carriers).replacingAll(with: carriers),
      set(.own).replacingAll(with: ownAddresses.map(\.description)),
      update(.here, from: oldHere, to: new.here, isComplete: new.isComplete),
      update(.listed, from: Set(oldElsewhere.keys), to: Set(new.elsewhere.keys), isComplete: new.isComplete),
      updateElsewhere(from: oldElsewhere, to: new.elsewhere, isComplete: new.isComplete),
    ].joined()
  }

  private func update(_ name: SetName, from old: Set<ClientConnection>, to new: Set<ClientConnection>, isComplete: Bool)
    -> String
  {
    let removed = old.subtracting(new).compactMap(element)
    if !removed.isEmpty, canReplace(with: new, isComplete: isComplete) {
      return set(name).replacingAll(with: new.compactMap(element))
    }
    return set(name).deleting(removed) + set(name).adding(new.subtracting(old).compactMap(element))
  }

  private func updateElsewhere(
    from old: [ClientConnection: IPAddress], to new: [ClientConnection: IPAddress], isComplete: Bool
  ) -> String {
    func entries(_ hops: [ClientConnection: IPAddress]) -> [String] {
      hops.compactMap { connection, hop in element(connection).map { key in "\(key) : \(hop)" } }
    }
    let removed = old.filter { connection, hop in new[connection] != hop }.keys.compactMap(element)
    if !removed.isEmpty, canReplace(with: new.keys, isComplete: isComplete) {
      return set(.elsewhere).replacingAll(with: entries(new))
    }
    let added = new.filter { connection, hop in old[connection] != hop }
    return set(.elsewhere).deleting(removed) + set(.elsewhere).adding(entries(added))
  }

  /// Whether to write a set anew, and so avoid ``NamedSet/deleting(_:)``. An incomplete list lacks the elements that
  /// an earlier vipd has added, and a long one takes longer to write than to change.
  private func canReplace(with remaining: some Sequence<ClientConnection>, isComplete: Bool) -> Bool {
    let maxElements = 1000
    return isComplete && remaining.count { $0.address.family == family } <= maxElements
  }

  private func inFamily<Value>(_ all: [IPAddress: Value]) -> [IPAddress: Value] {
    all.filter { $0.key.family == family }
  }

  /// A connection as the key of a set; nil if it is of the other family.
  private func element(_ connection: ClientConnection) -> String? {
    guard connection.address.family == family else { return nil }
    return "\(connection.address) . \(connection.port) . \(connection.client) . \(connection.clientPort)"
  }
}
