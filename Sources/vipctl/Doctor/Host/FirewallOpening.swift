import NetworkTypes
import TextOutput

/// The firewall rules that a new node needs, for `vipctl init`.
public struct FirewallOpening {
  /// Shell commands that accept VRRP and vipd's own messages. Empty if this host has no firewall.
  public let commands: [String]
  /// Whether the commands' effect ends when the host restarts.
  public let isTemporary: Bool

  /// - Parameter nodes: the addresses of all nodes, so that the commands fit each node with the same firewall.
  public init(for nodes: [IPAddress], among interfaces: [HostInterface]) async {
    let ownInterfaces = interfaces.filter { interface in interface.addresses.contains { nodes.contains($0.ip) } }
    let tools = await FirewallTool.ofThisHost(.input, ownInterfaces)
    let hosts = nodes.map(\.description)
    let all = tools.flatMap { tool in
      tool.commands(accepting: hosts, at: .input, .vrrp) + tool.commands(accepting: hosts, at: .input, .channel)
    }
    // `ufw reload` is needed only once, after the last rule.
    commands = Array(all.reversed()).uniqued.reversed()
    isTemporary = tools.contains(where: \.isTemporary)
  }
}
