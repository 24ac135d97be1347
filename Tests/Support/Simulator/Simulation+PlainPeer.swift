// Drives the hosts that run a `PlainPeer`. They leave the same trace as vipd, so the checkers judge mixed clusters too.
// They expect vipd's speed, though: in a settled cluster, `HandOverChecker` reports a preemption that takes the RFC's
// Active_Down_Interval.

import Failover
import NetworkTypes
import RouterTypes
import VRRP

extension Simulation {
  mutating func startPlainPeer(on node: Int) {
    precondition(hosts[node].vipd == nil, "\(hosts[node].name) still runs vipd")
    let configurations = hosts[node].configurations
    hosts[node].hasPower = true
    hosts[node].plainPeer = PlainPeer(configurations, interfaces: hosts[node].interfaces)
    trace.append(.noticed(hosts[node].name, .started(configurations)))
    for tracker in configurations.trackerNames {
      handToPlainPeer(.tracker(tracker, isUp: hosts[node].trackers[tracker] ?? true), on: node)
    }
    runPlainPeer(.startup, on: node)
  }

  mutating func handToPlainPeer(_ input: Host.Input, on node: Int) {
    switch input {
    case .datagram(let datagram):
      if let event = hosts[node].plainPeer?.event(for: datagram) { runPlainPeer(event, on: node) }
    case .tracker(let tracker, let isUp):
      trace.append(.noticed(hosts[node].name, .tracker(tracker, isUp: isUp)))
      let trackers = hosts[node].trackers
      hosts[node].plainPeer?.updatePriority(trackers: trackers)
      schedulePlainTimer(on: node)
    case .terminate:
      trace.append(.noticed(hosts[node].name, .stopped))
      runPlainPeer(.shutdown, on: node)
      hosts[node].plainPeer = nil
    default: break
    }
  }

  /// Does nothing if the timer has been restarted since this call was scheduled.
  mutating func servePlainTimer(on node: Int) {
    if let deadline = hosts[node].plainPeer?.deadline, deadline <= now { runPlainPeer(.timer, on: node) }
  }

  private mutating func schedulePlainTimer(on node: Int) {
    if let deadline = hosts[node].plainPeer?.deadline { queue.add(.plainTimer(node: node), at: max(deadline, now)) }
  }

  private mutating func runPlainPeer(_ event: VirtualRouter.Event, on node: Int) {
    guard var peer = hosts[node].plainPeer else { return }
    let (actions, transition) = peer.handle(event, at: now)
    hosts[node].plainPeer = peer
    schedulePlainTimer(on: node)

    let vrid = peer.configuration.vrid
    if transition?.to == .active { hold(peer.places, of: vrid, nil, on: node) }
    if transition?.from == .active { release(peer.places, of: vrid, on: node) }
    for action in actions {
      switch action {
      case .advertise(let priority):
        let advertisement = peer.advertisement(priority)
        for datagram in peer.datagrams(of: advertisement) {
          send(advertisement, as: datagram, from: node, isRoutine: event == .timer && transition == nil)
        }
      case .announce: for place in peer.places { announce(place, of: vrid, from: node) }
      }
    }
    if let transition { trace.append(.transition(hosts[node].name, vrid, transition)) }
  }
}
