// The problems that a node knows of, derived from its present state.

import NetworkTypes
import TextOutput
import VRRP

extension Node {
  /// Problems that keep this node from holding its addresses.
  package func problems(at now: Instant) -> [Problem] {
    routers.indices.flatMap { index in named(problems(of: index, at: now), after: index) }
  }

  private func problems(of index: Int, at now: Instant) -> [Problem] {
    let router = routers[index]
    guard !router.hasLeft else { return [] }
    guard !router.isWitness else { return votingProblems(of: index, at: now) }
    let messages = messages(about: index, at: now)
    var problems: [Problem] = []
    switch router.blocker {
    // A drain is a problem of the whole node.
    case nil, .drained?: break
    case let blocker?: problems.append(messages.problem(blocker))
    }
    if let failure = router.vrrpFailure {
      problems.append(Problem(.blocked, "\(messages.text(for: failure)), so VRRP can be neither sent nor received"))
    }
    // A Backup sends nothing, so it cannot know whether sending would still fail.
    if router.isActive {
      problems += router.configuration.families.compactMap { router.statistics[$0.family].sendFailure }
    }
    var addresses = router.configuration.addresses.compactMap { address in condition(of: address, router).problem }
    // An address that the kernel rejected is already reported as the blocker.
    if case .addressesRefused? = router.blocker { addresses.removeAll { $0.kind == .missingAddress } }
    problems += addresses
    problems += router.routes.failures.map { failure in Problem(.route, failure) }
    return problems + votingProblems(of: index, at: now)
  }

  /// Problems that other hosts cause. Any host on the network can forge them, so they do not make this node unhealthy.
  package func foreignProblems(at now: Instant) -> [Problem] {
    let conflicts = routers.indices.compactMap { index in
      splitBrainProblem(of: index, at: now).map { text in
        Problem(.splitBrain, virtualRouter: routers[index].configuration.name, text)
      }
    }
    let links = routers.indices.flatMap { index in
      oneWayLinks(of: routers[index].vrid, at: now).map { link in messages(about: index, at: now).problem(link) }
    }
    let mismatches = routers.indices.flatMap { index in
      named(senderProblems(of: index, at: now).map { text in Problem(.peerMismatch, text) }, after: index)
    }
    // If advertisements are lost too, that is the better description.
    let deafness = links.isEmpty ? members.deafnessProblems(at: now) : []
    return conflicts + links + deafness + mismatches + claimProblems + members.problems(at: now)
  }

  /// The problems, each with the name of its virtual router.
  private func named(_ problems: [Problem], after index: Int) -> [Problem] {
    problems.map { problem in
      var named = problem
      named.virtualRouter = routers[index].configuration.name
      named.text = "\(routers[index].configuration.name): \(problem.text)"
      return named
    }
  }

  /// Why this node should not hand over its addresses: all other nodes are unhealthy, so clients would reach a failed service. Nil if
  /// one is healthy, or does not say, as another VRRP implementation.
  package func drainObstacle(at now: Instant) -> String? {
    let obstacles = routers.indices.filter { routers[$0].isActive }.compactMap { index -> String? in
      let peers = members.filter { routers[index].mayHold($0) }
      let unhealthy = peers.compactMap { member -> String? in
        guard member.isCurrent(at: now), let report = member.standings[routers[index].vrid]?.report,
          case .backup(let priority) = report.role, priority < report.healthyPriority
        else { return nil }
        return "\(member.node) has priority \(priority) instead of \(report.healthyPriority)"
      }
      let silent = peers.count { $0.runsVipd && !$0.isCurrent(at: now) }
      guard !unhealthy.isEmpty, unhealthy.count + silent == peers.count else { return nil }
      return
        "\(routers[index].core.configuration.name): no other node is healthy (\(unhealthy.joined(separator: ", ")))"
    }
    return obstacles.isEmpty ? nil : obstacles.joined(separator: "; ")
  }

  private func senderProblems(of index: Int, at now: Instant) -> [String] {
    let senders = routers[index].senders.sorted { $0.address < $1.address }
    return senders.flatMap { problems(of: $0, for: index, at: now) } + checksumProblem(of: index, at: now)
  }

  /// Problems with one peer, in all virtual routers.
  package func problems(ofPeer address: IPAddress, at now: Instant) -> [String] {
    routers.indices.flatMap { index in
      (routers[index].sender(at: address).map { problems(of: $0, for: index, at: now) } ?? [])
        .map { "\(routers[index].core.configuration.name): \($0)" }
    }
  }

  private func problems(of sender: Sender, for index: Int, at now: Instant) -> [String] {
    let messages = messages(about: index, at: now)
    // A node that is no longer Active may have read another file since its last advertisement.
    let latest = sender.heard.flatMap { now - $0.last < routers[index].memory ? $0.advertisement : nil }
    let mismatches = latest.map { self.mismatches(of: sender.address, $0, with: index) } ?? []
    var problems = mismatches.map { messages.text(for: $0, by: sender.address) }
    if let discarded = sender.discarded, now - discarded.at < Sender.memory {
      let cause = messages.text(for: discarded.reason, of: discarded.datagram)
      problems.append("advertisements of \(messages.name(of: sender.address)) are discarded: \(cause)")
    }
    return problems
  }

  /// Reports a multicast group that uses both checksum forms. All members get the same packets, so only one form can be sent.
  private func checksumProblem(of index: Int, at now: Instant) -> [String] {
    let configuration = routers[index].core.configuration
    guard configuration.transport == .multicast, configuration.version == .v3 else { return [] }
    let heard = routers[index].senders.compactMap { sender in
      sender.heard.flatMap { heard in
        now - heard.last < Sender.memory ? heard.checksumForm.map { (form: $0, address: sender.address) } : nil
      }
    }
    let forms = Dictionary(grouping: heard, by: \.form).sorted { $0.key.rawValue < $1.key.rawValue }
    guard forms.count > 1 else { return [] }
    let messages = messages(about: index, at: now)
    let camps = forms.map { form, senders in
      "\(form.rawValue) by \(senders.map(\.address).sorted().map(messages.name).joined(separator: ", "))"
    }
    return [
      "the group uses both checksums (\(camps.joined(separator: "; "))): nodes that accept only one discard the "
        + "other's packets (set 'checksum' to what the others accept)"
    ]
  }
}
