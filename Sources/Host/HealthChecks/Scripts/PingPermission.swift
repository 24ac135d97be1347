import Glibc

/// Whether a script in the sandbox needs the kernel's permission to ping, and has it.
///
/// The sandbox withholds CAP_NET_RAW, with which a script could forge VRRP. So ping needs an ICMP socket, which the
/// kernel grants only to certain groups. icmp(7)
enum PingPermission {
  static let setting: String = "net.ipv4.ping_group_range"

  /// Whether this process's scripts can ping.
  static var isGranted: Bool {
    let descriptor: CInt = socket(AF_INET, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), CInt(IPPROTO_ICMP))
    guard descriptor >= 0 else { return errno != EACCES || geteuid() == 0 }
    close(descriptor)
    return true
  }

  /// Whether a script's text, or its command line, runs ping. `redis-cli ping` and a URL's `/ping` do not count.
  static func isNeeded(by text: String) -> Bool {
    let lines: [Substring] = text.split(separator: "\n").filter { $0.contains("ping") }
    return lines.contains { line in line.prefix { $0 != "#" }.contains(pingCommand) }
  }
}

/// ping at the start of a command, or after a word that starts one.
private nonisolated(unsafe) let pingCommand: Regex<Substring> =
  #/(?:^|[;&|(`!]|\b(?:if|then|else|do|while|until|exec|env|timeout \S+|sh -c) )\s*(?:[\w/]*bin/)?ping[46]?\s/#
