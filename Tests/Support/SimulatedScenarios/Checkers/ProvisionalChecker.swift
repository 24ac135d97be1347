// A node that is Active without having run its programs has taken over after a silence, refuses no connection, and is final in time. A holder
// does not wait longer than that for its link.

import NetworkTypes
import Simulator
import VRRP

struct ProvisionalChecker: Checker {
  /// Until when each node's kernel holds back its resets.
  private var pauses: [String: [IPAddress: Instant]] = [:]
  /// When each node learned that its link is down.
  private var linkLosses: [String: Instant] = [:]
  private var hasProvisionalHolder = false
  /// When the latest provisional takeover after a silence began. Its successors are provisional too.
  private var lastSilence: Instant?

  mutating func observe(_ step: Step, _ picture: ClusterPicture) -> [String] {
    var complaints: [String] = []
    for event in step.trace {
      switch event {
      case .holdsBackResets(let name, let addresses, let end):
        for address in addresses { pauses[name, default: [:]][address] = end }
      case .noticed(let name, .link(let isUp)): linkLosses[name] = isUp ? nil : step.time
      case .noticed(let name, .started): linkLosses[name] = nil
      case .transition(let name, let vrid, let transition) where picture[name]?.provisional.contains(vrid) == true:
        hasProvisionalHolder = true
        if transition.reason.isSilence { lastSilence = step.time }
        let pause = picture[name]?.configuration(of: vrid)?.provisionalTime ?? .zero
        if lastSilence.map({ step.time > $0 + pause + picture.worstLatency }) ?? true {
          complaints.append("\(name), VRID \(vrid): provisional after \(transition.reason)")
        }
      default: break
      }
    }
    guard hasProvisionalHolder || !linkLosses.isEmpty else { return complaints }
    hasProvisionalHolder = picture.nodes.contains { !$0.provisional.isEmpty }
    return complaints + picture.nodes.filter { $0.isRunning && !picture.isAbsent($0) }.flatMap { overdue($0, picture) }
  }

  private func overdue(_ node: ClusterPicture.Node, _ picture: ClusterPicture) -> [String] {
    node.virtualRouters.compactMap { configuration in
      let vrid = configuration.vrid
      // A holder that leaves never becomes final.
      guard node.active[vrid] != nil, picture.effectivePriority(node, vrid) != nil || !node.knowsLink else {
        return nil
      }
      if let loss = linkLosses[node.name], !picture.isIsolated(node, vrid),
        picture.time > loss + configuration.provisionalTime
      {
        return "\(node.name), VRID \(vrid): still waits for its link"
      }
      guard node.provisional.contains(vrid), let first = configuration.addresses.first?.address.address else {
        return nil
      }
      guard let end = pauses[node.name]?[first], picture.time <= end,
        end <= picture.time + configuration.provisionalTime
      else {
        return "\(node.name), VRID \(vrid): provisional, but its kernel refuses connections"
      }
      return nil
    }
  }
}

extension Transition.Reason {
  fileprivate var isSilence: Bool {
    switch self {
    case .silence, .noAdvertisement: true
    default: false
    }
  }
}
