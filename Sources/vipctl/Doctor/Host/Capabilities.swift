// Checks for the two capabilities that vipd needs, in this process and in its container.

import HostTools
import ProblemTypes

/// The capabilities of this process.
struct Capabilities: Sendable {
  /// The bit masks CapEff and CapBnd. capabilities(7)
  private let effective: UInt64
  private let bounding: UInt64

  /// A capability that vipd needs.
  private struct Capability {
    static let netAdmin = Capability(bit: 12, name: "NET_ADMIN")
    static let netRaw = Capability(bit: 13, name: "NET_RAW")

    let bit: UInt64
    let name: String

    func isIn(_ mask: UInt64) -> Bool { mask & (1 << bit) != 0 }
  }

  private static let needed: [Capability] = [.netAdmin, .netRaw]

  /// Reads the capabilities from /proc. Nil if the kernel does not show them.
  init?() {
    let status = SmallFile.text("/proc/self/status") ?? ""
    guard let effective = status.value(of: "CapEff").flatMap({ UInt64($0, radix: 16) }),
      let bounding = status.value(of: "CapBnd").flatMap({ UInt64($0, radix: 16) })
    else { return nil }
    self.effective = effective
    self.bounding = bounding
  }

  var mayListen: Bool { Capability.netRaw.isIn(effective) }

  var finding: Problem? {
    let withheld = Self.needed.filter { !$0.isIn(bounding) }.map(\.name)
    if !withheld.isEmpty {
      let options = withheld.map { "--cap-add \($0)" }.joined(separator: " ")
      return Problem(
        .capabilities, .error, "capabilities",
        seen: "CAP_\(withheld.joined(separator: " and CAP_")) is not available here, not even to root",
        why: "vipd needs NET_RAW for VRRP and NET_ADMIN to add addresses; a container gets them when it is started",
        advice: "start the container with \(options)", fix: [])
    }
    let missing = Self.needed.filter { !$0.isIn(effective) }.map(\.name)
    guard !missing.isEmpty else { return nil }
    return Problem(
      .capabilities, .note, "capabilities",
      seen:
        "this process does not have CAP_\(missing.joined(separator: " and CAP_")), so the network and the firewall were not, or "
        + "only partly, checked",
      why: "problems there go unnoticed; vipd itself gets both from its service", fix: ["sudo vipctl doctor"])
  }
}
