// What a test needs beyond Swift. If that is missing, the test is skipped, and says why.

import Glibc
import HostTools
import Repository
import Testing

/// The second tier of tests. `Tests/run integration` runs them by group.
package enum IntegrationGroup: String, Sendable {
  /// Floods, tests of the measuring tools, and other clusters that take too long to run before each commit. All other
  /// groups need more packages than iproute2, nftables, and keepalived.
  case slow
  /// Small programs of other projects: nginx, iptables, tshark, promtool, and the like.
  case tools
  case frr
  case patroni
  case browser
  case docker
  /// The commands on the documentation's pages, which use nginx and Docker.
  case pages
  /// A distribution's kernel in an emulator.
  case kernels
  /// The Debian package and the RPM, and hosts that boot systemd.
  case packages
}

extension Trait where Self == ConditionTrait {
  /// The test acts as another user.
  package static var needsRoot: Self { .enabled(if: geteuid() == 0, "not root (run it with sudo)") }

  /// The test makes namespaces or mounts. Root is not enough for that in an ordinary container.
  package static var needsNamespaces: Self {
    .enabled(if: namespaceObstacle == nil, "needs namespaces: \(namespaceObstacle ?? "")")
  }

  /// Puts a suite or a test into a group. `Tests/run` finds a group's members by this text in the sources.
  package static func integration(_ group: IntegrationGroup) -> Self {
    let isSelected = ["all", group.rawValue].contains(Terminal.variable("VIPD_INTEGRATION"))
    return .enabled(if: isSelected, "belongs to the second tier (sudo Tests/run integration \(group))")
  }
}

/// Why this process cannot make the namespaces of a test bed, with the remedy; nil if it can. `Tests/run` asks the same
/// script before it builds.
private let namespaceObstacle: String? = {
  let script = "\(Repository.root)/Packaging/scripts/namespaces"
  guard let output = popen("'\(script)' check 2>&1", "re") else { return "cannot run \(script)" }
  var bytes = [UInt8](repeating: 0, count: 1024)
  let count = fread(&bytes, 1, bytes.count, output)
  guard pclose(output) != 0 else { return nil }
  return String(decoding: bytes[..<count], as: UTF8.self).split(separator: "\n").joined(separator: " ")
}()
