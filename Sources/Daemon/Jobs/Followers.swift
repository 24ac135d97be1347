// Tells the helpers each virtual router's present role, and keeps what they report about its programs and units. The election
// decides when units stop and start.

import Configuration
import Failover
import HostTools
import NetworkTypes
import Status
import TextOutput
import VRRP

/// The programs and units of one virtual router on this node.
struct Followers: Sendable {
  var vrid: VRID
  var order: FollowOrder
  var hasUnits: Bool
  var progress: [HelperKind: Progress]
  /// When the order was given.
  var since = Instant.now()
  /// When something failed after all had succeeded.
  var failedSince: Instant?
  /// Whether a planned move began before all had succeeded.
  var wasInterrupted = false

  enum Progress: Sendable, Hashable {
    case running, done
    case failed(String, isOfUnit: Bool)
  }

  var isRunning: Bool { progress.values.contains(.running) }
  var isDone: Bool { progress.values.allSatisfy { $0 == .done } }
  var haveStopped: Bool { order.role != .active && isDone }

  var units: UnitsState {
    guard hasUnits else { return .stopped }
    switch progress[.root] {
    case .running: return .running
    case .done, nil: return order.isHolding ? .running : .stopped
    case .failed(_, isOfUnit: true): return order.isHolding ? .failedToStart : .failedToStop
    // No program runs in a handover, so the helper itself has failed, and the units may still run.
    case .failed where order.isLeaving: return .failedToStop
    case .failed: return order.isHolding ? .running : .stopped
    }
  }

  func status(of name: String, at now: Instant) -> FollowerStatus {
    let failures = HelperKind.allCases.compactMap { if case .failed(let text, _) = progress[$0] { text } else { nil } }
    return FollowerStatus(
      name, role: order.isLeaving ? "leaving" : order.role.rawValue, isDone: isDone,
      since: now - (failedSince ?? since),
      failure: failures.isEmpty ? nil : failures.joined(separator: "; "))
  }
}

// MARK: - Roles

extension NodeDriver {
  /// Call this for each new role.
  func follow(_ transition: Transition, of router: VirtualRouterConfiguration, reason: String) {
    let peer = transition.reason.otherRouter.map { router.peer(at: $0.address)?.node ?? $0.address.description }
    follow(router, from: transition.from, to: transition.to, reason: reason, peer: peer)
  }

  func repeatPrograms(of vrid: VRID, reason: String) {
    guard let router = node.routers[vrid]?.configuration, followers[router.name]?.order.isHolding == true else {
      return
    }
    follow(router, from: .active, to: .active, reason: reason)
  }

  /// A virtual router that does not participate has no transition when vipd stops.
  func stopFaultedFollowers() {
    for router in node.configurations where followers[router.name]?.order.role == .fault {
      follow(router, from: .initialize, to: .initialize, reason: "vipd is stopping")
    }
  }

  /// Handles what has changed without a transition: the file has other programs, or a virtual router has not started.
  func updateFollowers(because reason: String, of isMeant: (ClusterConfiguration.VirtualRouter) -> Bool = { _ in true })
  {
    // Programs that have already run for the stop are forgotten, and would run again.
    guard !isStopping else { return }
    for (name, old) in followers
    where node.routers.isActive(old.vrid) && node.routers[old.vrid]?.configuration.name != name {
      // It was renamed.
      endFollowers(of: name)
    }
    for entry in configuration.virtualRouters where entry.hasFollowers || followers[entry.name.rawValue] != nil {
      guard isMeant(entry), followers[entry.name.rawValue]?.order.digest != entry.followerDigest,
        let state = node.routers[entry.vrid]?.hooks.role,
        let router = node.routers[entry.vrid]?.configuration
      else { continue }
      follow(router, from: state, to: state, reason: reason)
    }
  }

  private func follow(
    _ router: VirtualRouterConfiguration, from: StateName, to: StateName, reason: String, peer: String? = nil
  ) {
    let old = followers[router.name]
    guard router.followTimeout != nil || old != nil else { return }
    // A virtual router that the file no longer has ends with the programs that it had.
    let entry = configuration.virtualRouters.first { $0.name.rawValue == router.name }
    let helpers = entry?.helpers(on: name) ?? old.map { Array($0.progress.keys) } ?? []
    endFollowers(of: router.name, except: helpers)
    guard !helpers.isEmpty, let digest = entry?.followerDigest ?? old?.order.digest else {
      return handle(.followers(router.vrid, .none))
    }
    let order = FollowOrder(
      virtualRouter: router.name, digest: digest, node: name.rawValue,
      role: .init(to, isStopping: isStopping || entry == nil), from: from,
      priority: Int((node.routers[router.vrid]?.participation.priority ?? router.priority).rawValue), reason: reason,
      peer: peer, isLeaving: to == .active && node.routers[router.vrid]?.hooks.areUnitsSuspended == true,
      lease: router.lease, controlSocket: setup.controlSocket)
    var new = Followers(vrid: router.vrid, order: order, hasUnits: router.maxUnitStopTime > .zero, progress: [:])
    for kind in helpers { new.progress[kind] = .running }
    followers[router.name] = new
    limitFollowers(of: router.vrid)
    for kind in helpers { send(router.name, to: kind) }
    reportProgress(of: router.name)
    if nextFollowerReview == nil { nextFollowerReview = .now() }
  }

  /// Call this after each majority.
  func limitFollowers(of vrid: VRID) {
    guard let name = node.routers[vrid]?.configuration.name, let end = node.routers[vrid]?.quorum?.followerEnd else {
      return
    }
    for (kind, _) in followers[name]?.progress ?? [:] {
      helper(kind).start("limit \(name)", .limit(of: "follow \(name)", end)) { _ in }
    }
  }

  private func send(_ name: String, to kind: HelperKind) {
    guard let (order, since) = followers[name].map({ ($0.order, $0.since) }) else { return }
    followers[name]?.progress[kind] = order.isDone ? .done : .running
    let hasMajority = followers[name].flatMap { node.routers[$0.vrid] }?.quorum != nil
    let isUrgent = hasMajority && order.from == .active && order.role != .active
    helper(kind).start("follow \(name)", .follow(order), isUrgent: isUrgent) { [loop] result in
      loop.execute {
        self.assumeIsolated { if $0.followers[name]?.since == since { $0.record(result, of: name, from: kind) } }
      }
    }
  }

  private func endFollowers(of name: String, except kept: [HelperKind] = []) {
    guard let old = followers.removeValue(forKey: name) else { return }
    for kind in old.progress.keys where !kept.contains(kind) {
      for job in ["follow", "limit"] { helper(kind).end("\(job) \(name)") }
    }
    guard kept.isEmpty else { return }
    handle(.followers(old.vrid, old.haveStopped ? .none : FollowerProgress()))
  }
}

// MARK: - Results

extension NodeDriver {
  private func record(_ result: Job.Result, of name: String, from kind: HelperKind) {
    let new: Followers.Progress =
      switch result {
      case .failed(let cause): .failed(printable(cause), isOfUnit: false)
      case .unitFailed(let cause): .failed(printable(cause), isOfUnit: true)
      default: .done
      }
    guard let old = followers[name], old.progress[kind] != new else { return }
    followers[name]?.progress[kind] = new
    if old.isDone { followers[name]?.failedSince = .now() }
    if case .failed(let cause, _) = new {
      logger.warning("\(name): \(cause)")
      publish(.hook, "\(name): \(cause)", virtualRouter: name)
    } else if old.progress[kind] != .running {
      logger.notice("\(name): what had failed has succeeded")
      publish(.hook, "\(name): what had failed has succeeded", virtualRouter: name)
    }
    if case .failed(let cause, _) = new, followers[name]?.units == .failedToStop { lastStopFailure = (cause, .now()) }
    reportProgress(of: name)
    rearm()
  }

  private func reportProgress(of name: String) {
    guard let followers = followers[name], node.routers[followers.vrid]?.configuration.name == name else { return }
    var progress = FollowerProgress()
    progress.areUnfinished = followers.order.role == .active && (!followers.isDone || followers.wasInterrupted)
    progress.units = followers.units
    progress.haveStopped = followers.haveStopped
    handle(.followers(followers.vrid, progress))
  }

  /// Runs twice a second while there are programs or units.
  func reviewFollowers(at now: Instant) {
    guard let due = nextFollowerReview, due <= now else { return }
    if !hasToldAllRoles, now - loadedAt >= .seconds(2) {
      hasToldAllRoles = true
      updateFollowers(because: "this node has not participated since vipd started")
    }
    for helper in helpers.values { helper.sendHeartbeat() }
    // Each program has its own time limit.
    if isStopping { ServiceManager.notify("EXTEND_TIMEOUT_USEC=5000000") }
    for (name, followers) in followers {
      let isGone = followers.order.role == .stop || node.routers[followers.vrid]?.configuration.name != name
      // The programs of a removed virtual router may be gone too, so this has an end.
      let isOver = followers.isDone || isStopping || now - followers.since > .seconds(600)
      if isGone, isOver, !followers.isRunning { endFollowers(of: name) }
    }
    nextFollowerReview = followers.isEmpty && hasToldAllRoles ? nil : now + .milliseconds(500)
  }

  var areProgramsRunning: Bool { followers.values.contains(where: \.isRunning) }
}

// MARK: - Handovers

extension NodeDriver {
  func stopUnits(of vrid: VRID) {
    guard let name = node.routers[vrid]?.configuration.name, var leaving = followers[name] else { return }
    logger.notice("\(name): stopping its units before the addresses move")
    leaving.wasInterrupted = !leaving.isDone
    leaving.order.isLeaving = true
    leaving.order.isDone = false
    leaving.since = .now()
    leaving.failedSince = nil
    followers[name] = leaving
    for kind in leaving.progress.keys { send(name, to: kind) }
  }

  func startUnits(of vrid: VRID) {
    guard let router = node.routers[vrid]?.configuration else { return }
    logger.notice("\(router.name): the addresses stay here, so its units start again")
    follow(router, from: .active, to: .active, reason: "no other node has taken over")
  }
}

extension ClusterConfiguration.VirtualRouter {
  fileprivate var hasFollowers: Bool { !notify.isEmpty || !units.isEmpty }

  fileprivate func helpers(on node: NodeName) -> [HelperKind] {
    Array(Set(notify.filter { $0.runs(on: node) }.map(HelperKind.init(for:)) + units.map { _ in .root }))
  }
}

extension ClusterConfiguration.Role {
  fileprivate init(_ state: StateName, isStopping: Bool) {
    switch state {
    case .active: self = .active
    case .backup: self = .backup
    case .initialize: self = isStopping ? .stop : .fault
    }
  }
}
