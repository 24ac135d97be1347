import Configuration
import HostTools
import LinuxNetwork
import NetworkTypes
import ProblemTypes

/// Checks kernel settings (sysctl) that can break an address that moves between hosts. For many settings the kernel
/// combines the interface's value with that of `all`.
struct KernelSettings {
  let context: DoctorContext

  var findings: [Problem] {
    let interfaces = context.addressInterfaces.map(reversePathFilter) + context.addressInterfaces.map(arpFilter)
    return ([nonlocalBind] + interfaces).compactMap(\.self)
  }

  /// The value of a setting.
  ///
  /// - Parameter path: below /proc/sys/net, for example `ipv4/conf/eth0/rp_filter`.
  /// - Returns: nil if the setting does not exist.
  private func read(_ path: String) -> Int? {
    SmallFile.text("/proc/sys/net/\(path)").flatMap { text in Int(text.filter { !$0.isWhitespace }) }
  }

  /// Commands that change a setting now, and at every boot.
  private func commands(setting name: String, to value: Int) -> [String] {
    ["sysctl -w \(name)=\(value)", "echo '\(name) = \(value)' >>/etc/sysctl.d/90-vipd.conf"]
  }

  /// Whether an interface gets a virtual IPv4 address that is not link-local.
  private func hasVirtualIPv4(_ interface: HostInterface) -> Bool {
    context.addressesByInterface[interface.index, default: []].contains { $0.ip.family == .ipv4 && !$0.ip.isLinkLocal }
  }

  private var nonlocalBind: Problem? {
    let families = Set(context.routers.flatMap(\.families)).sorted()
    let names = families.filter { read("\($0.rawValue)/ip_nonlocal_bind") == 0 }
      .map { "net.\($0.rawValue).ip_nonlocal_bind" }
    guard !names.isEmpty else { return nil }
    return Problem(
      .nonlocalBind, .note, names[0], seen: names.map { "\($0) is 0" }.joined(separator: ", "),
      why:
        "a service that binds to the virtual address, instead of all addresses, cannot start while another node holds it",
      fix: names.flatMap { commands(setting: $0, to: 1) })
  }

  /// Strict reverse path filtering drops packets that arrive on a different interface than the response would leave by.
  /// RFC 3704
  private func reversePathFilter(_ interface: HostInterface) -> Problem? {
    let others = context.interfaces.filter { other in
      let isInternal = other.isLocalOnly || NetworkInterface.isForContainers(other.name)
      let hasIPv4 = other.addresses.contains { $0.family == .ipv4 }
      return other != interface && other.isUp && hasIPv4 && !isInternal
    }
    guard isStrict(interface), !others.isEmpty, hasVirtualIPv4(interface) else { return nil }
    return Problem(
      .reversePathFilter, .warning, interface.name,
      seen: "rp_filter is 1 (strict), and this host has other networks (\(others.map(\.name).joined(separator: ", ")))",
      why: "requests to the virtual address are dropped silently if the response would leave by another interface",
      advice: "if that affects some clients, set net.ipv4.conf.\(interface.sysctlName).rp_filter to 2 (loose)",
      fix: ["ip route"])
  }

  /// Whether the other nodes may send to another card than the one on which vipd listens.
  var answersARPOnSeveralCards: Bool { context.vrrpInterfaces.contains { arpFilter($0) != nil } }

  /// By default, Linux answers ARP for each of its addresses on each card. With a filter, only the card with the route to the
  /// asker does, which may be the wrong one.
  private func arpFilter(_ interface: HostInterface) -> Problem? {
    let others: [HostInterface] = context.interfaces.filter { other in
      guard other != interface, other.isUp, other.hasCarrier, !other.isLocalOnly else { return false }
      return interface.addresses.contains { $0.family == .ipv4 && disturbs(other, arpFor: $0, of: interface) }
    }
    guard !others.isEmpty else { return nil }
    let names: String = others.map(\.name).joined(separator: ", ")
    // The filters go first. Otherwise no card might answer.
    var settings: [(name: String, value: Int)] = []
    if read("ipv4/conf/all/arp_filter") == 1 { settings.append(("all.arp_filter", 0)) }
    if read("ipv4/conf/\(interface.name)/arp_filter") == 1 {
      settings.append(("\(interface.sysctlName).arp_filter", 0))
    }
    if isStrict(interface) { settings.append(("\(interface.sysctlName).rp_filter", 2)) }
    settings += [("all.arp_ignore", 1), ("all.arp_announce", 2)]
    return Problem(
      .arpFilter, .warning, interface.name,
      seen: "its network is on \(names) too, so ARP does not lead reliably to \(interface.name)",
      why: "clients and advertisements may arrive on the wrong card, or on none",
      advice: "bond the cards, or let each one answer for its own addresses, and only for those",
      fix: settings.flatMap { commands(setting: "net.ipv4.conf.\($0.name)", to: $0.value) })
  }

  /// Whether a card in the same network answers ARP for the address of another one, or keeps that from answering.
  private func disturbs(_ card: HostInterface, arpFor address: InterfaceAddress, of owner: HostInterface) -> Bool {
    guard card.addresses.contains(where: { address.network(contains: $0.ip) }) else { return false }
    let asker: IPAddress =
      context.peers.flatMap(\.addresses).first(where: address.network(contains:)) ?? address.network
    let hasRoute: Bool = NextHop(to: asker, from: address.ip)?.interfaceIndex == card.index
    let ignoresOthers: Bool = [1, 2, 8].contains(effective("arp_ignore", card))
    let isFilteredOut: Bool = filtersARP(card) && !hasRoute
    let answers: Bool = !ignoresOthers && !isFilteredOut
    let silencesOwner: Bool = hasRoute && filtersARP(owner)
    return answers || silencesOwner
  }

  private func filtersARP(_ card: HostInterface) -> Bool { effective("arp_filter", card) == 1 || isStrict(card) }

  /// Whether strict reverse path filtering applies to an interface that VRRP uses.
  var hasStrictReversePathFilter: Bool { context.vrrpInterfaces.contains(where: isStrict) }

  private func isStrict(_ interface: HostInterface) -> Bool { effective("rp_filter", interface) == 1 }

  /// The value that the kernel uses: the maximum of `all` and the interface's value. Linux, ip-sysctl.rst
  private func effective(_ setting: String, _ interface: HostInterface) -> Int? {
    ["all", interface.name].compactMap { read("ipv4/conf/\($0)/\(setting)") }.max()
  }
}

extension HostInterface {
  /// The name for sysctl(8), which writes a dot within a name as a slash: `eth0/100` is the VLAN interface `eth0.100`.
  var sysctlName: String { String(name.map { $0 == "." ? "/" : $0 }) }
}
