import ArgumentParser
import ControlAPI
import HostTools
import Status
import TextOutput

/// Sends a drain or a move, and repeats it while vipd refuses it only for a concern that may pass within seconds.
struct HandoverRequest {
  /// After this time, every node has reported a new survey.
  private static let maxWait = PortSurvey.interval + PortSurvey.maxDelay
  private static let backoff = Duration.milliseconds(200)
  /// A healthy cluster with quick checks has handed over by then.
  private static let usualTime: Duration = .seconds(4)

  let client: ControlClient
  let send: () async throws -> ControlConfirmation
  /// The lines to print before the confirmation. They are out of date if the command has had to wait.
  var preamble: [String] = []
  /// The advice to print after a refusal.
  let hints: (NodeStatus) -> [String]

  /// Prints vipd's confirmation.
  ///
  /// - Parameter status: the present status.
  /// - Returns: The confirmation, and the status from just before the request that has succeeded.
  func run(from status: NodeStatus) async throws -> (confirmation: ControlConfirmation, before: NodeStatus) {
    let deadline = ContinuousClock.now + Self.maxWait
    var before = status
    var announcedCondition: String?
    let notice: Task<Void, any Error> = Task {
      try await Task.sleep(for: Self.usualTime)
      Terminal.writeToStandardError("vipd still awaits the successor's new health checks, or its takeover")
    }
    defer { notice.cancel() }
    while true {
      do {
        let confirmation = try await send()
        if announcedCondition == nil { for line in preamble { Terminal.writeToStandardError(line) } }
        Terminal.write(printable(confirmation.message) + "\n")
        return (confirmation, before)
      } catch ClientFailure.premature(_, let condition) where ContinuousClock.now < deadline {
        notice.cancel()
        if condition != announcedCondition {
          Terminal.writeToStandardError(
            printable("waiting until \(condition) (at most \(Self.maxWait.inWords) in all)"))
        }
        announcedCondition = condition
      } catch {
        let advice = hints(before)
        guard !advice.isEmpty else { throw error }
        for line in ["\(error)"] + advice { Terminal.report(line) }
        throw ExitCode.failure
      }
      try await Task.sleep(for: Self.backoff)
      before = try await client.status()
    }
  }
}
