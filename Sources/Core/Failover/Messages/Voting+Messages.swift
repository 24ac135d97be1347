// Explains a vote to an admin.

import NetworkTypes
import ProblemTypes
import TextOutput
import VRRP

extension Voting {
  /// Why no node on this side of the network has a quorum.
  public func obstacle(at now: Instant) -> String {
    let votes = votes(at: now)
    if !lists.isConfirmed, let problem = listProblem(at: now) { return problem.sentence }
    for list in lists.lists.reversed() {
      let silent = votes.filter { vote in vote.state == .silent && list.contains { $0.address == vote.voter.address } }
      guard silent.count * 2 >= list.count else { continue }
      let file = list == lists.lists.last ? "" : " in an earlier cluster file"
      return
        "\(list.count / 2 + 1) of the \(list.count) nodes\(file) must agree, but there is no answer from \(silent.names)"
    }
    let starting = votes.filter { $0.state == .starting }
    if !starting.isEmpty {
      return "vipd has just started on \(starting.names), and waits until earlier votes have expired"
    }
    let promisee = votes.lazy.filter { $0.voter.address != own }.compactMap(\.promisedTo).first
    return promisee.map { "other nodes have voted for \($0), which may still hold it" } ?? "no node is requesting votes"
  }

  /// Returns a problem that names the nodes that have yet to confirm this node's list of voters; nil if there are none.
  public func listProblem(at now: Instant) -> Problem? {
    let awaited = votes(at: now).filter(\.isAwaited)
    guard !awaited.isEmpty else { return nil }
    let removed = awaited.first { $0.state == .silent && !lists.isConfigured($0.voter.address) }
    let fix = removed.map { vote in "; if it is permanently gone, `vipctl forget \(vote.voter.node)`" }
    return Problem(
      .quorum, "\(awaited.names) must confirm the list of nodes",
      advice: "run vipd there with the same cluster file\(fix ?? "")")
  }
}

extension [Vote] {
  fileprivate var names: String { map(\.voter.node).joined(separator: ", ") }
}
