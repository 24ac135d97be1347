// The state of addresses on this host: which ones the kernel has, which it rejected, and which ones other programs keep removing.

import NetworkTypes
import VRRP

/// The addresses of all interfaces, indexed by address because there may be hundreds.
struct AddressTable: Sendable {
  struct Entry: Sendable {
    var held: HeldAddress
    /// The interface's name.
    var interface: String
    var interfaceIndex: Int
  }

  private var entries: [IPAddress: [Entry]] = [:]
  /// Addresses that vipd installed.
  private(set) var ours: [AddressPlacement] = []

  init(_ interfaces: [NetworkInterface]) {
    for interface in interfaces {
      for held in interface.addresses {
        let entry = Entry(held: held, interface: interface.name, interfaceIndex: interface.index)
        entries[held.address.address, default: []].append(entry)
        if held.isOurs { ours.append(AddressPlacement(address: held.address, interfaceIndex: interface.index)) }
      }
    }
  }

  /// The entry of an address. It may also be on a dummy interface, as for LVS or kube-proxy: that does not count.
  ///
  /// - Parameter interfaceIndex: nil for any interface.
  subscript(address: IPAddress, on interfaceIndex: Int?) -> Entry? {
    entries[address]?.first { interfaceIndex == nil || $0.interfaceIndex == interfaceIndex }
  }

  /// Whether the kernel removes the address by itself unless it is renewed.
  func isLeased(_ place: AddressPlacement) -> Bool {
    entries[place.address.address]?.contains { $0.interfaceIndex == place.interfaceIndex && $0.held.isLeased } ?? false
  }

  /// Whether the interface has the address, but not from vipd.
  func isReplaced(_ place: AddressPlacement) -> Bool {
    let there = entries[place.address.address]?.filter { $0.interfaceIndex == place.interfaceIndex } ?? []
    return !there.isEmpty && !there.contains(where: \.held.isOurs)
  }

  /// The name of another interface on which the address is, but not from vipd.
  func foreignCopy(of address: IPAddress, besides interfaceIndex: Int) -> String? {
    entries[address]?.first { $0.interfaceIndex != interfaceIndex && !$0.held.isOurs }?.interface
  }

  func holds(_ address: IPAddress, on interfaceIndex: Int) -> Bool {
    entries[address]?.contains { $0.interfaceIndex == interfaceIndex } ?? false
  }
}

/// Addresses that the kernel rejected, and when to try again.
struct InstallFailure: Sendable {
  /// The error message for each address.
  var reasons: [IPAddress: String]
  /// Time until the next try. It doubles with every consecutive failure, because each try takes the addresses from
  /// a healthy node.
  var pause: Duration
  /// Nil during a try.
  var retry: Instant?

  static let firstPause = Duration.seconds(5)
  static let longestPause = Duration.seconds(300)

  init(reasons: [IPAddress: String], pause: Duration, now: Instant) {
    self.reasons = reasons
    self.pause = pause
    retry = now + pause
  }

  /// The error message of the lowest address.
  var summary: String { reasons.min { $0.key < $1.key }?.value ?? "" }
}

/// How often other programs removed the addresses of a virtual router.
package struct AddressLosses: Sendable {
  /// Times of the losses in the last minute, oldest first.
  private(set) var recent: [Instant] = []
  /// Number of losses since vipd started.
  package private(set) var total = 0
  /// Set while another node should hold the addresses, because other programs keep removing them here.
  var retreat: Retreat?

  struct Retreat: Sendable {
    /// A message with the addresses and the number of losses.
    var cause: String
    var end: Instant
  }

  /// With more losses than this within a minute, another node should hold the addresses.
  package static let most = 10
  /// With at least this many losses within a minute, the event includes their number.
  static let suspicious = 3
  /// How long another node is preferred after the last loss.
  static let pause = Duration.seconds(300)

  mutating func record(_ names: String, at now: Instant) {
    recent = recent.filter { now - $0 < .seconds(60) } + [now]
    total += 1
    guard recent.count > Self.most else { return }
    retreat = Retreat(
      cause: "another program removed \(names) \(recent.count) times within a minute", end: now + Self.pause)
  }
}
