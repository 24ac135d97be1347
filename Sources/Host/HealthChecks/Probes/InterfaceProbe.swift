import CLinux
import Watches

/// The tracker kind `interface`: does another link of this host have carrier, for example the uplink to the Internet?
struct InterfaceProbe: Probe {
  let name: String
  let changes = ChangeWatch.links()

  func check() async -> CheckResult {
    switch clinux_link_state(name) {
    case CLINUX_LINK_RUNNING: CheckResult(.success, "\(name) is up and has carrier")
    case CLINUX_LINK_WITHOUT_CARRIER: CheckResult(.failure, "\(name) has no carrier")
    case CLINUX_LINK_DOWN: CheckResult(.failure, "\(name) is down")
    default: CheckResult(.failure, "there is no interface \(name)")
    }
  }
}
