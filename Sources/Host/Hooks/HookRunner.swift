// Performs the actions of one virtual router's `HookSchedule` in a helper, and reports its progress. It decides
// nothing.

import Configuration
import HookScheduling
import HostTools
import NetworkTypes
import RouterTypes
import Synchronization

/// Any thread may call its methods.
public final class HookRunner: Sendable {
  private struct State {
    var schedule = HookSchedule()
    /// What came with the latest target.
    var context: Context?
    var tasks: [HookSchedule.QueueKind: Task<Void, Never>] = [:]
  }

  private struct Context {
    let router: ClusterConfiguration.VirtualRouterEntry
    let cluster: String
    let report: @Sendable (HookProgress) -> Void
    var lastReport: HookProgress?
  }

  private let state = Mutex(State())

  public init() {}

  public var schedule: HookSchedule { state.withLock { $0.schedule } }

  /// The virtual router of the latest target.
  public var router: ClusterConfiguration.VirtualRouterEntry? { state.withLock { $0.context?.router } }

  /// Starts to bring hooks to a target role, and returns immediately.
  ///
  /// - Parameter report: gets each change of the progress, until the next target. It must not block.
  public func follow(
    _ target: TargetRole, with hooks: [Hook], of router: ClusterConfiguration.VirtualRouterEntry, cluster: String,
    report: @escaping @Sendable (HookProgress) -> Void
  ) {
    state.withLock { state in
      state.context = Context(router: router, cluster: cluster, report: report)
      handle(.target(target, hooks: hooks), &state)
    }
  }

  public func handle(_ event: HookSchedule.Event) { state.withLock { handle(event, &$0) } }

  private func handle(_ event: HookSchedule.Event, _ state: inout State) {
    let actions = state.schedule.handle(event, at: .now())
    guard let context = state.context else { return }
    if let progress = state.schedule.progress, progress != context.lastReport {
      state.context?.lastReport = progress
      context.report(progress)
    }
    for action in actions {
      switch action {
      case .start(let hook, let target, let queueKind):
        let call = HookCall(hook: hook, target: target, router: context.router, cluster: context.cluster)
        state.tasks[queueKind] = Task { self.handle(.finished(queueKind, await call.perform())) }
      case .kill(let queueKind): state.tasks[queueKind]?.cancel()
      }
    }
  }
}
