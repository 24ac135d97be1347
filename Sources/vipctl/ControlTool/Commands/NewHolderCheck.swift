import HostTools
import ProblemTypes
import Status
import TextOutput

/// After `vipctl drain` and `vipctl move`: whether the new holder answers, for virtual routers with `verify`.
struct NewHolderCheck {
  /// How long to wait for an answer. A service may need a moment after its address has arrived.
  private static let timeout = Duration.seconds(8)
  private static let pollInterval = Duration.milliseconds(200)

  let client: ControlClient
  /// The virtual routers that the command has moved, as they were before.
  let moved: [AddressSummary]
  /// How to undo the command.
  let remedy: String
  /// Whether the command stays in effect after the new holder is demoted. A drain does, and a move does not.
  var outlastsDemotion = false

  /// Prints a line for each moved virtual router that has `verify`.
  ///
  /// - Throws: If no node reaches a new holder, or if it is demoted for that reason. This does not undo the command.
  func run() async throws {
    let names = moved.filter { $0.outsideView != nil }.map(\.virtualRouter)
    guard !names.isEmpty else { return }
    let end = ContinuousClock.now + Self.timeout
    let oldDemotions = try await demotions(in: client.status().summary)
    var summary: ClusterSummary
    var addresses: [AddressSummary]
    repeat {
      try await Task.sleep(for: Self.pollInterval)
      summary = try await client.status().summary
      // The addresses leave a demoted node, so the results that follow would be about another holder.
      if let demotion = demotions(in: summary).first(where: { !oldDemotions.contains($0) }) {
        throw CommandFailure(
          printable(outlastsDemotion ? "\(demotion); if clients get no answer, \(remedy)" : "\(demotion)"))
      }
      addresses = summary.addresses.filter { names.contains($0.virtualRouter) }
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
    let failed = silent.filter { !summary.isOnlyUnverified($0) }.map(failure(of:))
    guard failed.isEmpty else {
      throw CommandFailure(printable("\(failed.joined(separator: "; ")) (if clients cannot either, \(remedy))"))
    }
  }

  /// Names the nodes that have tried, because the fault may be theirs, and not the new holder's.
  private func failure(of address: AddressSummary) -> String {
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

  private func answersOnNewHolder(_ address: AddressSummary) -> Bool {
    let oldHolders = moved.first { $0.virtualRouter == address.virtualRouter }?.holders
    return address.state == .reachable && address.holders != oldHolders
  }
}
