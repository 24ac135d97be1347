// The addresses that the kernel has.

import NetworkTypes

/// The addresses of all interfaces, indexed by address because there may be hundreds.
struct AddressTable: Sendable {
  struct Entry: Sendable {
    var held: HeldAddress
    /// The interface's name; empty until the kernel has reported the address.
    var interface: String
    var interfaceIndex: Int

    fileprivate func isOurs(at place: AddressPlacement) -> Bool {
      held.isOurs && held.address == place.address && interfaceIndex == place.interfaceIndex
    }
  }

  private var entries: [IPAddress: [Entry]] = [:]
  /// Addresses that vipd installed.
  private(set) var ours: [AddressPlacement] = []

  init(_ interfaces: [NetworkInterface]) {
    for interface in interfaces {
      for held in interface.addresses {
        let entry = Entry(held: held, interface: interface.name, interfaceIndex: interface.index)
        entries[held.ip, default: []].append(entry)
        if held.isOurs { ours.append(AddressPlacement(address: held.address, interfaceIndex: interface.index)) }
      }
    }
  }

  /// Looks up an address on an interface. Naming the interface excludes copies on other ones, such as the dummy
  /// interfaces of LVS and kube-proxy.
  ///
  /// - Parameter interfaceIndex: nil for any interface.
  subscript(address: IPAddress, on interfaceIndex: Int?) -> Entry? {
    entries[address]?.first { interfaceIndex == nil || $0.interfaceIndex == interfaceIndex }
  }

  /// Whether the kernel removes the address by itself unless it is renewed.
  func isLeased(_ place: AddressPlacement) -> Bool {
    guard let copies = entries[place.ip] else { return false }
    return copies.contains { $0.interfaceIndex == place.interfaceIndex && $0.held.isLeased }
  }

  /// Looks up the address of `place` on its interface, ignoring the prefix length.
  subscript(place: AddressPlacement) -> Entry? { self[place.ip, on: place.interfaceIndex] }

  /// Whether vipd has installed the address on that interface, with the same prefix length.
  func has(_ place: AddressPlacement) -> Bool {
    guard let copies = entries[place.ip] else { return false }
    return copies.contains { $0.isOurs(at: place) }
  }

  mutating func add(_ place: AddressPlacement) {
    let held = HeldAddress(address: place.address, isOurs: true)
    entries[place.ip, default: []].append(
      Entry(held: held, interface: "", interfaceIndex: place.interfaceIndex))
    ours.append(place)
  }

  mutating func remove(_ places: Set<AddressPlacement>) {
    for place in places { entries[place.ip]?.removeAll { $0.isOurs(at: place) } }
    ours.removeAll(where: places.contains)
  }

  /// Removes the entry of an address that vipd did not install.
  mutating func forgetCopy(at place: AddressPlacement) {
    entries[place.ip]?.removeAll { $0.interfaceIndex == place.interfaceIndex && !$0.held.isOurs }
  }

  /// The name of another interface that has the address although vipd did not install it there; nil if there is none.
  func foreignCopy(of address: IPAddress, besides interfaceIndex: Int) -> String? {
    entries[address]?.first { $0.interfaceIndex != interfaceIndex && !$0.held.isOurs }?.interface
  }

  func holds(_ address: IPAddress, on interfaceIndex: Int) -> Bool {
    self[address, on: interfaceIndex] != nil
  }
}
