// What a test needs beyond Swift. If that is missing, the test is skipped, and names the command that runs it.

import Glibc
import Testing

/// The tests that need more than iproute2, nftables, and keepalived. `Tests/run integration` runs them by group.
package enum IntegrationGroup {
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
  /// The test makes namespaces or mounts, or acts as another user.
  package static var needsRoot: Self { .enabled(if: geteuid() == 0, "needs root: sudo Tests/run") }

  /// Puts a suite or a test into a group. `Tests/run` finds a group's members by this text in the sources.
  package static func integration(_ group: IntegrationGroup) -> Self {
    .enabled(
      if: getenv("VIPD_INTEGRATION") != nil, "needs root and more packages: sudo Tests/run integration \(group)")
  }
}
