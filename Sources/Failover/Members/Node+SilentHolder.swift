// Before a Backup takes over, it asks whether any node holds the addresses.
//
// If advertisements stop, VRRP assumes that the holder is dead (FSM-4). But the holder may be alive and its advertisements lost. A
// holder whose vipd runs answers with a hello. If its vipd was killed, only its kernel answers, and still serves clients: then the
// Backup waits until the kernel has removed the addresses at the end of their lease (`VRRP/StateMachine/Lease.swift`), and no longer.
// Without any answer, the Backup takes over exactly when the RFC requires it.
//
// Any host can answer for an address. So this node waits only if the holder's own address is answered for too, and never longer than
// one lease.

import NetworkTypes
import VRRP

extension Node {
  /// Asks all members, and the kernels of their hosts, if it is time to do so.
  mutating func askForHolder(of index: Int, at now: Instant) {
    guard let due = routers[index].nextProbe, due <= now else { return }
    routers[index].asked = now
    routers[index].updateNextProbe()
    hellos.sendSoon(asQuestions: true, at: now)
    let suspects = suspects(of: index, since: recently(index, at: now))
    // During a flood of claims, this node does not see the answers.
    if claims.pause != nil, !suspects.isEmpty { return pass(.answered, to: index, at: now) }
    // The hosts' own addresses come first: an answer for a virtual address counts only after that.
    ask(for: suspects.compactMap(ownAddress) + questions(for: index))
  }

  /// One address on each interface that has addresses of this virtual router.
  func questions(for index: Int) -> [WatchedAddress] {
    var interfaces: Set<Int> = []
    return routers[index].core.configuration.addressesToAskFor.compactMap { address in
      guard let interface = routers[index].placement?.carrying[address], interfaces.insert(interface.index).inserted
      else { return nil }
      return WatchedAddress(address.address.address, on: interface)
    }
  }

  /// The members that may have left the addresses in their kernels: the one that held them last or, if that is not known, all that have
  /// said nothing since then. Other VRRP implementations do not use leases.
  private func suspects(of index: Int, since begin: Instant) -> [Member] {
    if let holder = routers[index].core.activeRouter {
      return member(holder.address, in: index).map { $0.runsVipd ? [$0] : [] } ?? []
    }
    return members.filter { $0.isNamed && $0.runsVipd && !$0.hasSpoken(since: begin) }
  }

  /// Long enough ago for two questions.
  private func recently(_ index: Int, at now: Instant) -> Instant {
    guard case .backup(let backup) = routers[index].core.state else { return now }
    return now - max(backup.activeAdverInterval.duration * 3 / 5, .milliseconds(20))
  }

  /// Another host has answered for the addresses.
  mutating func considerLease(of index: Int, at now: Instant) {
    let recently = recently(index, at: now)
    guard let answered = routers[index].answered, answered >= recently else { return }
    let vrid = routers[index].vrid
    let silent = routers[index].core.activeRouter.flatMap { member($0.address, in: index)?.node }
    let isHeldByMember = members.contains { member in
      member.node != silent && member.hasSpoken(since: recently) && member.standings[vrid]?.activeSince != nil
    }
    if isHeldByMember { return }
    let mayServe = suspects(of: index, since: recently).contains { member in
      member.interfaceIndex == nil || member.answered.map { $0 >= recently } ?? false
    }
    if mayServe { pass(.answered, to: index, at: now) }
  }
}

// MARK: - The end of the lease

/// The questions to a silent holder's kernel, in the time in which it removes the addresses.
struct LeaseWatch: Sendable {
  /// The holder's last advertisement. The next one ends this watch.
  var heard: Instant
  var asked: Instant?
  var next: Instant?
  /// How often in a row the kernel has answered only for its own address.
  var misses = 0
}

extension Node {
  mutating func watchLease(of index: Int, at now: Instant) {
    guard let due = routers[index].nextLeaseProbe, due <= now, case .backup(let backup) = routers[index].core.state,
      let heard = backup.activeRouter?.heard
    else { return }
    var watch = routers[index].leaseWatch.flatMap { $0.heard == heard ? $0 : nil } ?? LeaseWatch(heard: heard)
    watch.next = nil
    defer { routers[index].leaseWatch = watch }
    let end = routers[index].core.configuration.leaseEnd(at: backup.activeAdverInterval)
    guard now - heard < end.upperBound, let holder = suspects(of: index, since: now).first,
      let own = ownAddress(of: holder)
    else { return }
    // The answers for all virtual routers must stay below the limit for frames.
    let pause = Duration.milliseconds(max(10, routers.count * 2))
    if let asked = watch.asked {
      let alive = max(holder.answered ?? heard, heard + end.lowerBound)
      // A dead host is replaced when the RFC requires it.
      guard asked - alive < pause * 5 else { return }
      watch.misses = alive > asked && routers[index].answered ?? heard < asked ? watch.misses + 1 : 0
    } else {
      hellos.sendSoon(asQuestions: true, at: now)
    }
    guard watch.misses < 4 else {
      routers[index].asked = now
      return pass(.leaseEnded(delay: pause * 3 * betterBackups(in: index, at: now)), to: index, at: now)
    }
    (watch.asked, watch.next) = (now, now + pause)
    ask(for: [own] + questions(for: index))
  }

  private func betterBackups(in index: Int, at now: Instant) -> Int {
    members.count { member in
      guard member.isCurrent(at: now), case .backup(let theirs)? = member.standings[routers[index].vrid]?.report.role
      else {
        return false
      }
      return (theirs, member.address) > (routers[index].core.priority, member.ownAddress)
    }
  }
}

extension VirtualRouterConfiguration {
  /// The addresses that no other cluster has. The link-local address is derived from the VRID.
  fileprivate var addressesToAskFor: [VirtualAddress] {
    let global = addresses.filter { !$0.address.address.isLinkLocal }
    return global.isEmpty ? addresses : global
  }
}
