// Why this node took over or lost the addresses, in a few words, and from which node. ``AddressMove`` combines those of the two nodes.

import ControlAPI
import Failover
import NetworkTypes
import VRRP

extension NodeDriver {
  func predecessor(in transition: Transition, _ configuration: VirtualRouterConfiguration) -> String? {
    switch transition.reason {
    case .silence(let router), .released(let router), .preemption(let router), .moved(let router):
      name(of: router, configuration)
    default: nil
    }
  }

  func cause(of transition: Transition, _ configuration: VirtualRouterConfiguration) -> String? {
    func node(_ router: VRRP.ActiveRouter) -> String { name(of: router, configuration) }
    switch transition.reason {
    case .blocker(let blocker): return cause(of: blocker, configuration)
    case .superseded(let successor):
      let router = self.node.router(configuration.vrid)
      if let blocker = router?.blocker { return cause(of: blocker, configuration) }
      return failures(of: configuration) ?? preference(of: successor, node(successor), configuration)
    case .unheard(let other): return "\(node(other)) does not receive \(name)"
    case .absence(let time): return "vipd on \(name) did not run for \(time.inWords)"
    case .silence(let predecessor): return "\(node(predecessor)) stopped answering"
    case .released(let predecessor): return "\(node(predecessor)) released it"
    case .moved: return "an admin moved it to \(name)"
    case .preemption: return "\(name) has the higher priority"
    case .noAdvertisement: return "no other node held it"
    case .addressOwner: return "\(name) owns it"
    case .resumption: return AddressMove.restart
    case .noMajority: return "\(name) lost the majority"
    case .startup: return nil
    }
  }

  private func preference(
    of successor: VRRP.ActiveRouter, _ name: String, _ configuration: VirtualRouterConfiguration
  ) -> String {
    if configuration.isChosen(successor) { return "an admin moved it to \(name)" }
    // A node that takes over without having received anything advertises the lowest priority.
    if case .contending(let theirs) = successor.priority, theirs < configuration.healthyPriority {
      return "\(name) held it too, and \(self.name) had not heard it"
    }
    return "\(name) is ready, and has the higher priority"
  }

  private func cause(of blocker: Blocker, _ configuration: VirtualRouterConfiguration) -> String {
    switch blocker {
    case .stopped: "vipd on \(name) was stopped"
    case .drained: "an admin drained \(name)"
    case .removed, .reconfigured: "the cluster file of \(name) changed"
    case .interfaceDown(let interface): "\(interface) of \(name) lost its link"
    case .trackerDown, .unhealthy: failures(of: configuration) ?? "a check failed on \(name)"
    default: "\(name): \(MessageFormatter(configuration: configuration, now: .now()).text(for: blocker))"
    }
  }

  /// `proxy failed on web1: connection refused`; nil if all trackers of this virtual router are up.
  private func failures(of configuration: VirtualRouterConfiguration) -> String? {
    let reports = configuration.trackers.compactMap { trackers.running[$0.tracker]?.lastReport }
    let failed = reports.filter { $0.isUp == false }
    return failed.isEmpty ? nil : failed.map { "\($0.name) failed on \(name): \($0.detail)" }.joined(separator: "; ")
  }

  /// Its name, or its address if that is not known.
  private func name(of router: VRRP.ActiveRouter, _ configuration: VirtualRouterConfiguration) -> String {
    node.name(of: router.address, in: configuration) ?? router.address.description
  }
}
