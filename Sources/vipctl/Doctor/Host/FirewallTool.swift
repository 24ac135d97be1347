import HostTools
import NetworkTypes
import TextOutput

/// Commands that let this host's firewall accept VRRP, for the tool that manages its rules. The rules are not read:
/// vipd sees whether they drop VRRP.
enum FirewallTool: Sendable, Hashable {
  /// firewalld. The interface selects the zone.
  case firewalld(interface: String)
  case ufw
  /// iptables. The command is `iptables`, `ip6tables`, or one of their legacy versions, whose rules nft does not show.
  case iptables(command: String)
  /// nftables. The chain is named with its family and table, for example `inet filter input`.
  case nftables(chain: String)

  /// The kernel's hook that drops packets.
  enum Hook: String, Sendable, Hashable {
    case input
    case output
  }

  /// A kind of packets, in the words of each tool.
  struct Traffic {
    static let vrrp = Traffic(iptables: "-p 112", nftables: "meta l4proto 112", firewalld: "--add-protocol=vrrp")
    /// vipd's own UDP messages between the nodes.
    static let channel = Traffic(
      iptables: "-p udp --dport \(port)", nftables: "udp dport \(port)", firewalld: "--add-port=\(port)/udp")
    private static let port = EnvelopeTransport.udpPort

    let iptables: String
    let nftables: String
    let firewalld: String
  }

  /// The tools that have a chain at this hook. Empty if the host has no firewall there.
  ///
  /// - Parameter interfaces: the interfaces that VRRP uses.
  static func ofThisHost(_ hook: Hook, _ interfaces: [HostInterface]) async -> [FirewallTool] {
    // firewalld accepts what this host sends, unless an admin's own rules drop it.
    if hook == .input, await Programs.run("firewall-cmd", ["--state"])?.isSuccess == true {
      return interfaces.map { .firewalld(interface: $0.name) }
    }
    if SmallFile.text("/etc/ufw/ufw.conf")?.value(of: "ENABLED") == "yes" { return [.ufw] }
    let legacy = ["ip", "ip6"].compactMap { family -> FirewallTool? in
      guard let tables = SmallFile.text("/proc/net/\(family)_tables_names"), tables.contains("filter") else {
        return nil
      }
      return .iptables(command: "\(family)tables-legacy")
    }
    if let result = await Programs.run("nft", ["list", "chains"]), result.isSuccess {
      return legacy + tools(at: hook, in: result.output)
    }
    // In a container, or on a host that has only iptables.
    return legacy.isEmpty ? [.iptables(command: "iptables"), .iptables(command: "ip6tables")] : legacy
  }

  /// The tool for each filter chain at this hook, except for vipd's own chains.
  ///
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
    let byFamily = IPFamily.allCases.compactMap { family -> (family: IPFamily, hosts: [String])? in
      let ofFamily = hosts.filter { host in family == (host.contains(":") ? .ipv6 : .ipv4) }
      return ofFamily.isEmpty ? nil : (family, ofFamily)
    }
    let side = hook == .input ? "-s" : "-d"
    switch self {
    case .firewalld(let interface):
      let zone = "\"$(firewall-cmd --get-zone-of-interface=\(interface.shellWord) 2>/dev/null)\""
      // Not `--reload`, which drops the rules that are not permanent.
      return ["", "--permanent "].map { "firewall-cmd \($0)--zone=\(zone) \(traffic.firewalld)" }
    case .ufw:
      // The rule is added to ufw's files, because `ufw allow proto vrrp` needs ufw 0.36.2.
      return byFamily.map { family, hosts in
        let version = family == .ipv4 ? "" : "6"
        let rule =
          "-A ufw\(version)-before-\(hook.rawValue) \(traffic.iptables) \(side) \(hosts.joined(separator: ",")) -j ACCEPT"
        return "sed -i '/^# End required lines/a \(rule)' /etc/ufw/before\(version).rules"
      } + ["ufw reload"]
    case .iptables(let command):
      let family: IPFamily = command.hasPrefix("ip6") ? .ipv6 : .ipv4
      return byFamily.filter { $0.family == family }.map { _, hosts in
        "\(command) -I \(hook.rawValue.uppercased()) \(traffic.iptables) \(side) \(hosts.joined(separator: ",")) -j ACCEPT"
      }
    case .nftables(let chain):
      let field = hook == .input ? "saddr" : "daddr"
      return byFamily.compactMap { family, hosts in
        let header = family == .ipv4 ? "ip" : "ip6"
        guard chain.hasPrefix("inet ") || chain.hasPrefix("\(header) ") else { return nil }
        let set = hosts.joined(separator: ", ")
        return "nft insert rule \(chain) \(header) \(field) '{ \(set) }' \(traffic.nftables) accept"
      }
    }
  }
}
