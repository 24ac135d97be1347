import ArgumentParser
import ControlAPI
import Failover
import HostTools
import Status
import TextOutput

/// vipctl resume: ends a drain, a demotion, or a move.
struct ResumeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "resume", abstract: "End a drain, a demotion, or a move, and return this node to normal operation.")

  @Flag(help: "Let this node take addresses although its port seems closed, or its default route is gone.")
  var force: Bool = false

  @OptionGroup var daemon: DaemonCommandOptions

  func run() async throws {
    if !force { try? await awaitPortSurvey() }
    Terminal.write(printable(try await daemon.client.resume(force ? .forced : .usual)) + "\n")
    // The command has succeeded, so a failure to add a hint must not change its exit status.
    guard let status = try? await daemon.client.status() else { return }
    for node in status.summary.problems.compactMap(\.node).uniqued where node != status.node {
      if let hint = status.resumeHint(for: node) { Terminal.write(hint + "\n") }
    }
  }

  /// With `failover: true`, lets the other nodes test this node's port now. The maintenance may just have closed it.
  private func awaitPortSurvey() async throws {
    let client: ControlClient = daemon.client
    var inquiry = Inquiry()
    var status: NodeStatus = try await client.status()
    while true {
      let step: Inquiry.Step<Void> = inquiry.stepOfResume(in: status)
      if step.requestsRecheck {
        // A drain that waits for its successor must not take effect meanwhile.
        if status.drain == nil { _ = try await client.resume(.onlyDrain) }
        try await client.requestRecheck()
      }
      guard let wait = step.wait else { return }
      try await Task.sleep(for: wait)
      status = try await client.status()
    }
  }
}

extension NodeStatus {
  /// What to run on the drained or demoted nodes, if an address that this node holds has no ready successor.
  var resumeHintsForSuccessors: [String] {
    let exposed = summary.addresses.filter { $0.holders.contains(node) && !$0.isReady }.map(\.virtualRouter)
    let obstacles = nodes.filter { other in
      guard other.node != node, let report = other.report else { return false }
      let roles = report.roles.filter { exposed.contains($0.name) }
      return report.isDrained ? !roles.isEmpty : roles.contains(where: \.isDemoted)
    }
    return obstacles.map(\.node).compactMap(resumeHint)
  }

  /// What to run on a node that is drained or demoted; nil if it is neither.
  func resumeHint(for node: String) -> String? {
    guard let other = nodes.first(where: { $0.node == node && $0.isAlive }), let report = other.report else {
      return nil
    }
    let command = "run `vipctl resume` on \(node)"
    let isDemoted = report.roles.contains(where: \.isDemoted)
    if report.isDrained {
      let drain = summary.problems.first { $0.node == node && $0.kind == .drainedNode }?.text ?? "drained"
      let concern: Concern? = summary.addresses.flatMap { $0.readiness.obstaclesAfterResume(of: node) }.first
      let caution: String = concern.map { "\($0.words(about: node).cause), so check that first; " } ?? ""
      let repair: String = isDemoted ? "it is also demoted, so repair it first; " : caution
      return printable("\(node) is \(drain) (\(repair)\(command) when its maintenance is over)")
    }
    guard isDemoted else { return nil }
    if report.roles.contains(where: \.isClosed) {
      let overruling: String = "if it serves only the virtual address, run `vipctl resume --force` on \(node)"
      return printable("\(node) is demoted (check its service and its firewall; \(overruling))")
    }
    return printable("\(node) is demoted (check its service and its firewall; after the repair, \(command))")
  }
}
