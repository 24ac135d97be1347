// Connects `Majority` with the virtual router, the members, and the kernel's lease. Only for `when_cut_off: release`.

import NetworkTypes
import TextOutput
import VRRP

extension Node {
  /// How long a node that was removed from the file waits for another question. The others must learn that it has left.
  private static let lastQuestion = Duration.seconds(3)

  /// Call this at the start, and with a new file.
  mutating func updateMajorities(at now: Instant) {
    for index in routers.indices {
      let router = routers[index]
      guard let rule = router.configuration.majority, let own = router.configuration.families.first?.localAddress else {
        routers[index].majority = nil
        continue
      }
      if router.majority?.own == own {
        routers[index].majority?.apply(router.isRemoved ? nil : rule, at: now)
        if router.isRemoved { routers[index].handoverEnd = now + Self.lastQuestion }
      } else {
        // Lists with addresses of another family name no member any longer.
        let saved = memory.voters?[router.vrid].flatMap {
          $0.lists.last?.first?.address.family == own.family ? $0 : nil
        }
        routers[index].isResuming = router.isResuming && !router.installed.isEmpty
        routers[index].majority = Majority(
          rule, own: own, saved: saved, hasAddresses: routers[index].isResuming,
          run: seed &+ UInt64(clamping: now.sinceBoot.attoseconds / 1_000_000_000_000), at: now)
      }
    }
    rememberVoters()
  }

  /// Comes first in each event: a holder may not have run for a while.
  mutating func endExpiredLeases(at now: Instant) {
    for index in voting {
      guard case .holder(let end)? = routers[index].majority?.stance, end <= now else { continue }
      pass(.vote(.expired), to: index, at: now)
      stand(index)
    }
  }

  /// Comes last in each event.
  mutating func sendDueBallots(at now: Instant) {
    for index in voting {
      stand(index)
      for (ballot, voter) in routers[index].majority?.questions(at: now) ?? [] {
        guard let member = members.firstIndex(where: { routers[index].voter($0) == voter }) else { continue }
        send(ballot, of: index, to: member, at: now)
      }
      let isElectable = routers[index].majority?.isElectable(at: now) == true
      if routers[index].core.isElectable != isElectable { routers[index].core.isElectable = isElectable }
    }
  }

  mutating func receive(_ ballot: RouterBallot, from sender: Int, at now: Instant) {
    let member = members[sender]
    guard let index = index(of: ballot.vrid), let voter = routers[index].voter(member) else { return }
    let (lease, lists) = (routers[index].majority?.leaseEnd, routers[index].majority?.lists)
    if let answer = routers[index].majority?.receive(ballot.content, from: voter, at: now) {
      send(answer, of: index, to: sender, at: now)
      if routers[index].isRemoved, conditions.isStarted { routers[index].handoverEnd = now + Self.lastQuestion }
    }
    if routers[index].majority?.lists != lists { rememberVoters() }
    if routers[index].majority?.leaseEnd != lease {
      if routers[index].isActive { renewLease(of: index, at: now) } else { pass(.vote(.elected), to: index, at: now) }
    }
    // A holder that leaves serves until its successor can get a majority.
    if routers[index].isActive, routers[index].isLeaving || routers[index].consents(to: member, at: now),
      let priority = routers[index].majority?.priority(of: voter, at: now)
    {
      let address = routers[index].address(of: member) ?? voter
      pass(
        .vote(.successor(ActiveRouter(address: address, priority: .contending(priority), heard: now))), to: index,
        at: now)
    }
  }

  /// Only the kernel's own report shows that the addresses are gone.
  private mutating func stand(_ index: Int) {
    guard !routers[index].isActive else { return }
    let configuration = routers[index].core.configuration
    let isVacant =
      !hasChangedAddresses && !pendingRemovals.contains { $0.vrid == configuration.vrid }
      && routers[index].followers.haveStopped ?? (configuration.followTimeout == nil)
      && !present.ours.contains { place in routers[index].has(place.address.address, on: place.interfaceIndex) }
    let priority = routers[index].core.isCandidate ? routers[index].core.priority : nil
    routers[index].majority?.stand(with: priority, isVacant: isVacant)
  }

  private mutating func send(_ ballot: Ballot, of index: Int, to member: Int, at now: Instant) {
    send(members.envelopes(with: RouterBallot(ballot, for: routers[index].vrid), to: member, at: now))
  }

  private mutating func rememberVoters() {
    var voters: [VRID: VoterLists] = [:]
    for index in voting where !routers[index].isRemoved { voters[routers[index].vrid] = routers[index].majority?.lists }
    guard voters != memory.voters ?? [:] else { return }
    memory.voters = voters
    output.append(.remember(memory))
  }

  /// When what follows the addresses must stop if vipd no longer runs; nil unless this node holds them by a majority.
  package func majorityEnd(of vrid: VRID) -> Instant? {
    guard let index = index(of: vrid), case .holder(let end)? = routers[index].majority?.stance else { return nil }
    // A vipd that is started again continues as long as the kernel has the addresses.
    return routers[index].majority?.leaseEnd.map { $0 + .seconds(1) } ?? end
  }
}

// MARK: - Voters that are missing

extension Node {
  func votingProblems(of index: Int, at now: Instant) -> [Problem] {
    guard let majority = routers[index].majority else { return [] }
    let abstaining = members.filter { member in
      guard member.isNamed, member.isCurrent(at: now), let voter = routers[index].voter(member),
        let received = member.received
      else { return false }
      return received - majority.lastBallot(of: voter) > .seconds(3)
    }
    return [majority.listProblem(at: now)].compactMap(\.self)
      + abstaining.map { member in
        Problem(
          .majority, "\(member.node) runs, but does not vote, so a partition may give two holders",
          advice: "does it have the same cluster file?")
      }
  }

  mutating func forget(_ node: String, at now: Instant) {
    for index in voting {
      for vote in routers[index].majority?.votes(at: now) ?? [] where vote.voter.node == node && vote.state == .silent {
        routers[index].majority?.forget(vote.voter.address, at: now)
      }
    }
    rememberVoters()
  }

  /// Why an admin cannot declare that a node is gone; nil if that is possible.
  package func forgetObstacle(_ node: String, at now: Instant) -> String? {
    let awaited = voting.flatMap { routers[$0].majority?.votes(at: now) ?? [] }.filter {
      $0.voter.node == node && $0.isAwaited
    }
    if awaited.isEmpty {
      return "\(name) does not wait for such a node (remove it from the cluster file, and `vipctl reload` first)"
    }
    // An older list may have its name with another address.
    let running = members.first { $0.isNamed && $0.node == node && $0.isCurrent(at: now) }
    let current = running.map { member in voting.compactMap { routers[$0].voter(member) } } ?? []
    return awaited.contains { $0.state == .silent && !current.contains($0.voter.address) }
      ? nil : "it answers (give it the same cluster file, and `vipctl reload` there)"
  }
}

extension Router {
  /// The address by which the lists know a member. One that was removed from the file votes as long as an older list has it.
  fileprivate func voter(_ member: Member) -> IPAddress? {
    guard member.isNamed || member.removed != nil, let majority else { return nil }
    let voters = member.isNamed ? core.configuration.majority?.voters : nil
    return (voters ?? majority.voters.filter { !majority.lists.isInFile($0.address) }).first { $0.node == member.node }?
      .address
  }

  var nextVote: Instant? {
    guard case .holder(let end)? = majority?.stance else { return majority?.nextRound }
    return earliest(majority?.nextRound, end)
  }
}
