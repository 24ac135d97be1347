import Testing

@testable import Doctor

/// The commands that accept VRRP, for each tool that manages a firewall.
@Suite("Firewall tools")
struct FirewallToolTests {
  private static let both = ["10.0.10.32", "10.0.10.33", "fd10::32"]

  @Test(
    "Each firewall tool gets its own commands to accept the peers",
    arguments: [
      (
        .firewalld(interface: "eth0"),
        [
          "firewall-cmd --zone=\"$(firewall-cmd --get-zone-of-interface=eth0 2>/dev/null)\" --add-protocol=vrrp",
          "firewall-cmd --permanent --zone=\"$(firewall-cmd --get-zone-of-interface=eth0 2>/dev/null)\" --add-protocol=vrrp",
        ]
      ),
      (
        .ufw,
        [
          "sed -i '/^# End required lines/a -A ufw-before-input -p 112 -s 10.0.10.32,10.0.10.33 -j ACCEPT' "
            + "/etc/ufw/before.rules",
          "sed -i '/^# End required lines/a -A ufw6-before-input -p 112 -s fd10::32 -j ACCEPT' /etc/ufw/before6.rules",
          "ufw reload",
        ]
      ),
      (.iptables(command: "iptables"), ["iptables -I INPUT -p 112 -s 10.0.10.32,10.0.10.33 -j ACCEPT"]),
      (.iptables(command: "ip6tables-legacy"), ["ip6tables-legacy -I INPUT -p 112 -s fd10::32 -j ACCEPT"]),
      (
        .nftables(chain: "inet filter input"),
        [
          "nft insert rule inet filter input ip saddr '{ 10.0.10.32, 10.0.10.33 }' meta l4proto 112 accept",
          "nft insert rule inet filter input ip6 saddr '{ fd10::32 }' meta l4proto 112 accept",
        ]
      ),
      (
        .nftables(chain: "ip6 guard in"),
        ["nft insert rule ip6 guard in ip6 saddr '{ fd10::32 }' meta l4proto 112 accept"]
      ),
    ] as [(FirewallTool, [String])])
  func commands(_ tool: FirewallTool, _ commands: [String]) {
    #expect(tool.commands(accepting: Self.both, at: .input) == commands)
  }

  @Test("A command fits the direction and the family of the packets")
  func output() {
    #expect(
      FirewallTool.iptables(command: "iptables").commands(accepting: ["10.0.10.32"], at: .output)
        == ["iptables -I OUTPUT -p 112 -d 10.0.10.32 -j ACCEPT"])
    #expect(FirewallTool.iptables(command: "ip6tables").commands(accepting: ["10.0.10.32"], at: .input) == [])
    #expect(
      FirewallTool.nftables(chain: "inet f out").commands(accepting: ["10.0.10.32"], at: .output)
        == ["nft insert rule inet f out ip daddr '{ 10.0.10.32 }' meta l4proto 112 accept"])
  }

  @Test("The firewall tools are recognized by the chains that nft lists")
  func chains() {
    let chains = """
      table ip nat {
      	chain PREROUTING {
      		type nat hook prerouting priority dstnat; policy accept;
      	}
      }
      table ip filter {
      	chain guard {
      	}
      	chain INPUT {
      		type filter hook input priority filter; policy drop;
      	}
      }
      table inet own {
      	chain in {
      		type filter hook input priority filter + 10; policy accept;
      	}
      	chain out {
      		type filter hook output priority filter; policy accept;
      	}
      }
      table bridge own {
      	chain in {
      		type filter hook input priority filter; policy accept;
      	}
      }
      """
    #expect(
      FirewallTool.tools(at: .input, in: chains) == [.iptables(command: "iptables"), .nftables(chain: "inet own in")])
    #expect(FirewallTool.tools(at: .output, in: chains) == [.nftables(chain: "inet own out")])
    #expect(FirewallTool.tools(at: .input, in: "") == [])
  }
}
