import ArgumentParser
import ControlAPI
import HostTools
import Status
import TextOutput

/// Sends a drain or a move, and repeats it while vipd refuses it only for a concern that may pass within seconds.
struct HandoverRequest {
  /// A healthy cluster with quick checks has handed over by then.
  private static let usualTime: Duration = .seconds(4)

  /// What has become of the request.
  struct Success {
    let confirmation: ControlConfirmation
    /// The status from just before the attempt that has succeeded.
    let before: NodeStatus
    /// Whether the admin was told of a concern that had to pass first.
    let hasWaited: Bool
  }

  let client: ControlClient
  /// Gets the ``ControlFailure/firstRequest`` of the last refusal.
  let send: (Int?) async throws -> ControlConfirmation
  /// The advice to print after a refusal.
  var hints: (NodeStatus) -> [String] = { _ in [] }

  /// - Parameter status: the present status.
  func run(from status: NodeStatus) async throws -> Success {
    let start: ContinuousClock.Instant = .now
    var before = status
    var announcedCondition: String?
    var firstRequest: Int?
    let notice: Task<Void, any Error> = Task {
      try await Task.sleep(for: Self.usualTime)
      Terminal.writeToStandardError("vipd still awaits the successor's new health checks, or its takeover")
    }
    defer { notice.cancel() }
    while true {
      do {
        return Success(confirmation: try await send(firstRequest), before: before, hasWaited: announcedCondition != nil)
      } catch ClientFailure.premature(_, let condition, let first) where Inquiry.repeats(after: .now - start) {
        firstRequest = first
        notice.cancel()
        if condition != announcedCondition {
          Terminal.writeToStandardError(
            printable("waiting until \(condition) (at most \(Inquiry.patience.inWords) in all)"))
        }
        announcedCondition = condition
      } catch {
        let advice = hints(before)
        guard !advice.isEmpty else { throw error }
        for line in ["\(error)"] + advice { Terminal.report(line) }
        throw ExitCode.failure
      }
      try await Task.sleep(for: Inquiry.backoff)
      before = try await client.status()
    }
  }
}
