import HostTools
import ProblemTypes
import Status
import TextOutput

/// After `vipctl drain` and `vipctl move`: whether the new holder answers, for virtual routers with `verify`.
struct NewHolderCheck {
  /// How long to wait for a holder's answer. A service may need a moment after its address has arrived.
  private static let timeout = Duration.seconds(8)
  /// For how long the holder's hooks can extend that wait. A hook's default timeout is 30 s.
  private static let maxHookTime: Duration = .seconds(35)
  private static let pollInterval = Duration.milliseconds(200)

  /// Why the command has not worked.
  struct Failure {
    let cause: String
    /// The virtual routers that showed no fault before the command, and to which no standby can connect now. Only
    /// `failover: true` says that a service must accept connections so soon, and from all nodes.
    let harmed: [String]
  }

  let client: ControlClient
  /// The virtual routers that the command has moved, as they were before.
  let moved: [AddressSummary]
  /// Whether any node will do. The check then follows the addresses if they leave a new holder that is demoted.
  let acceptsAnyHolder: Bool

  /// Prints a line for each moved virtual router that has `verify`. This does not undo the command.
  ///
  /// - Returns: Nil unless no node reaches a new holder, or it is demoted for that reason, and no other node is ready.
  /// - Throws: If a holder that the command has named is demoted.
  func run() async throws -> Failure? {
    let names = moved.filter { $0.outsideView != nil }.map(\.virtualRouter)
    guard !names.isEmpty else { return nil }
    var end = ContinuousClock.now + Self.timeout
    let endOfHooks = ContinuousClock.now + Self.maxHookTime
    var knownDemotions = try await demotions(in: client.status().summary)
    var summary: ClusterSummary
    var addresses: [AddressSummary]
    repeat {
      try await Task.sleep(for: Self.pollInterval)
      summary = try await client.status().summary
      addresses = summary.addresses.filter { names.contains($0.virtualRouter) }
      if .now < endOfHooks, addresses.contains(where: \.areHooksUnfinished) { end = .now + Self.timeout }
      for demotion in demotions(in: summary) where !knownDemotions.contains(demotion) {
        // The addresses leave a demoted node, so the results that follow are about another holder.
        guard acceptsAnyHolder else { throw CommandFailure(printable("\(demotion)")) }
        let stuck = addresses.filter { address in
          address.holders == [demotion.node] && !address.isReady && address.state.isFailure
        }
        guard stuck.isEmpty else { return failure(of: stuck) }
        Terminal.write(printable("\(demotion)") + "\n")
        knownDemotions.append(demotion)
        end = .now + Self.timeout
      }
    } while .now < end && !addresses.allSatisfy(answersOnNewHolder)

    for address in addresses {
      guard let view = address.outsideView else { continue }
      Terminal.write(printable("\(address.title) on \(address.holders.first ?? "no node"): \(view.sentence)") + "\n")
    }
    let silent = addresses.filter { $0.state.isFailure && $0.outsideView?.reachers.isEmpty == true }
    for address in silent where summary.isOnlyUnverified(address) {
      let note = "note: `verify` has never succeeded for \(address.title), so test the new holder from a client"
      Terminal.write(printable(note) + "\n")
    }
    let failed = silent.filter { !summary.isOnlyUnverified($0) }
    return failed.isEmpty ? nil : failure(of: failed)
  }

  private func failure(of addresses: [AddressSummary]) -> Failure {
    let closed = addresses.filter { $0.state == .unreachable && $0.outsideView?.showsClosedHolder == true }
    let harmed = closed.filter { before($0)?.state.isFailure == false }
    return Failure(cause: addresses.map(cause(of:)).joined(separator: "; "), harmed: harmed.map(\.virtualRouter))
  }

  /// Names the nodes that have tried, because the fault may be theirs, and not the new holder's.
  private func cause(of address: AddressSummary) -> String {
    let results = address.outsideView?.nodes ?? [:]
    let observers = results.filter(\.value.isFailure).keys.sorted()
    let target = "\(address.affectedTitle) on \(address.holders.first ?? "any node")"
    return observers.isEmpty ? "no other node can reach \(target)" : "\(observers.inWords) cannot reach \(target)"
  }

  private func demotions(in summary: ClusterSummary) -> [Problem] {
    summary.problems.filter { problem in
      problem.kind == .demoted && moved.contains { $0.virtualRouter == problem.virtualRouter }
    }
  }

  private func before(_ address: AddressSummary) -> AddressSummary? {
    moved.first { $0.virtualRouter == address.virtualRouter }
  }

  private func answersOnNewHolder(_ address: AddressSummary) -> Bool {
    address.state == .reachable && address.holders != before(address)?.holders
  }
}
