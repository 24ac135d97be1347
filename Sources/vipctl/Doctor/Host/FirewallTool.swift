// Commands that let this host's firewall accept VRRP, for the tool that manages its rules. The rules are not read: vipd sees
// whether they drop VRRP.

import HostTools
import NetworkTypes

enum FirewallTool: Sendable, Hashable {
  /// - Parameter interface: selects the zone.
  case firewalld(interface: String)
  case ufw
  /// - Parameter command: `iptables`, `ip6tables`, or their legacy versions, whose rules nft does not show.
  case iptables(command: String)
  /// - Parameter chain: with its family and table, for example `inet filter input`.
  case nftables(chain: String)

  /// The kernel's hook that drops packets.
  enum Hook: String, Sendable, Hashable {
    case input
    case output
  }

  /// A kind of packets, in the words of each tool.
  struct Traffic {
    static let vrrp = Traffic(iptables: "-p 112", nftables: "meta l4proto 112", firewalld: "--add-protocol=vrrp")
    static let channel = Traffic(
      iptables: "-p udp --dport \(port)", nftables: "udp dport \(port)", firewalld: "--add-port=\(port)/udp")
    private static let port = EnvelopeCarrier.udpPort

    let iptables: String
    let nftables: String
    let firewalld: String
  }

  /// The tools that have a chain at this hook. Empty if the host has no firewall there.
  ///
  /// - Parameter interfaces: those that VRRP uses.
  static func ofThisHost(_ hook: Hook, _ interfaces: [HostInterface]) async -> [FirewallTool] {
    // firewalld accepts what this host sends, unless an admin's own rules drop it.
    if hook == .input, await Programs.run("firewall-cmd", ["--state"])?.isSuccess == true {
      return interfaces.map { .firewalld(interface: $0.name) }
    }
    if SmallFile.text("/etc/ufw/ufw.conf")?.value(of: "ENABLED") == "yes" { return [.ufw] }
    let legacy = ["ip", "ip6"].filter { SmallFile.text("/proc/net/\($0)_tables_names")?.contains("filter") ?? false }
      .map { FirewallTool.iptables(command: "\($0)tables-legacy") }
    if let answer = await Programs.run("nft", ["list", "chains"]), answer.isSuccess {
      return legacy + tools(at: hook, in: answer.output)
    }
    // In a container, or on a host that has only iptables.
    return legacy.isEmpty ? [.iptables(command: "iptables"), .iptables(command: "ip6tables")] : legacy
  }

  /// - Parameter chains: the output of `nft list chains`, which includes those of iptables.
  static func tools(at hook: Hook, in chains: String) -> [FirewallTool] {
    var table = ""
    var chain = ""
    return chains.split(separator: "\n").compactMap { line in
      let words = line.split { $0.isWhitespace }
      switch words.first {
      case "table" where words.count > 2: table = "\(words[1]) \(words[2])"
      case "chain" where words.count > 1: chain = "\(table) \(words[1])"
      case "type" where table.contains(" vipd-"): break
      case "type" where words.starts(with: ["type", "filter", "hook", hook.rawValue[...]]):
        switch chain {
        case "ip filter \(hook.rawValue.uppercased())": return .iptables(command: "iptables")
        case "ip6 filter \(hook.rawValue.uppercased())": return .iptables(command: "ip6tables")
        default: return ["ip ", "ip6 ", "inet "].contains(where: chain.hasPrefix) ? .nftables(chain: chain) : nil
        }
      default: break
      }
      return nil
    }
  }

  /// Whether the commands' effect ends when the host restarts.
  var isTemporary: Bool {
    switch self {
    case .firewalld, .ufw: false
    case .iptables, .nftables: true
    }
  }

  /// Shell commands that accept packets from these hosts, or to them, before all other rules.
  ///
  /// - Parameter hosts: addresses or networks.
  func commands(accepting hosts: [String], at hook: Hook, _ traffic: Traffic = .vrrp) -> [String] {
    let byFamily = IPFamily.allCases.map { family in
      (family, hosts.filter { $0.contains(":") == (family == .ipv6) })
    }.filter { !$0.1.isEmpty }
    let side = hook == .input ? "-s" : "-d"
    switch self {
    case .firewalld(let interface):
      let zone = "\"$(firewall-cmd --get-zone-of-interface=\(interface) 2>/dev/null)\""
      // Not `--reload`, which drops the rules that are not permanent.
      return ["", "--permanent "].map { "firewall-cmd \($0)--zone=\(zone) \(traffic.firewalld)" }
    case .ufw:
      // `ufw allow proto vrrp` needs ufw 0.36.2.
      return byFamily.map { family, hosts in
        let version = family == .ipv4 ? "" : "6"
        let rule =
          "-A ufw\(version)-before-\(hook.rawValue) \(traffic.iptables) \(side) \(hosts.joined(separator: ",")) -j ACCEPT"
        return "sed -i '/^# End required lines/a \(rule)' /etc/ufw/before\(version).rules"
      } + ["ufw reload"]
    case .iptables(let command):
      return byFamily.filter { command.hasPrefix("ip6") == ($0.0 == .ipv6) }.map { _, hosts in
        "\(command) -I \(hook.rawValue.uppercased()) \(traffic.iptables) \(side) \(hosts.joined(separator: ",")) -j ACCEPT"
      }
    case .nftables(let chain):
      return byFamily.filter { chain.hasPrefix("inet ") || chain.hasPrefix($0.0 == .ipv4 ? "ip " : "ip6 ") }
        .map { family, hosts in
          let field = (family == .ipv4 ? "ip " : "ip6 ") + (hook == .input ? "saddr" : "daddr")
          return "nft insert rule \(chain) \(field) '{ \(hosts.joined(separator: ", ")) }' \(traffic.nftables) accept"
        }
    }
  }
}
