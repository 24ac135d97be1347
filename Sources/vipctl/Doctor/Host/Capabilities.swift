// Checks for the two capabilities that vipd needs, in this process and in its container.

import HostTools
import ProblemTypes
import TextOutput

/// The capabilities of this process.
struct Capabilities: Sendable {
  /// CapEff and CapBnd. capabilities(7)
  private let effective: UInt64
  private let bounding: UInt64

  private static let needed: [(bit: UInt64, name: String)] = [(12, "NET_ADMIN"), (13, "NET_RAW")]

  /// Nil if the kernel does not show them.
  init?() {
    let status = SmallFile.text("/proc/self/status") ?? ""
    guard let effective = status.value(of: "CapEff").flatMap({ UInt64($0, radix: 16) }),
      let bounding = status.value(of: "CapBnd").flatMap({ UInt64($0, radix: 16) })
    else { return nil }
    self.effective = effective
    self.bounding = bounding
  }

  var mayListen: Bool { effective & (1 << 13) != 0 }

  var finding: Problem? {
    let withheld = Self.needed.filter { bounding & (1 << $0.bit) == 0 }.map(\.name)
    if !withheld.isEmpty {
      return Problem(
        .capabilities, .error, "capabilities",
        seen: "CAP_\(withheld.joined(separator: " and CAP_")) is not available here, not even to root",
        why: "vipd needs NET_RAW for VRRP and NET_ADMIN to add addresses; a container gets them when it is started",
        advice: "start the container with \(withheld.map { "--cap-add \($0)" }.joined(separator: " "))", fix: [])
    }
    let missing = Self.needed.filter { effective & (1 << $0.bit) == 0 }.map(\.name)
    guard !missing.isEmpty else { return nil }
    return Problem(
      .capabilities, .note, "capabilities",
      seen:
        "this process does not have CAP_\(missing.joined(separator: " and CAP_")), so the network and the firewall were not, or "
        + "only partly, checked",
      why: "problems there go unnoticed; vipd itself gets both from its service", fix: ["sudo vipctl doctor"])
  }
}
