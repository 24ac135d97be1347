import Configuration
import HookScheduling
import NetworkTypes
import RouterTypes
import Testing
import VRRP

/// The rules at the head of `HookSchedule.swift`, one at a time.
struct HookScheduleTests {
  /// One helper with a lease of 3 s. Its actions are texts such as "script active" and "kill".
  private final class Helper {
    private(set) var schedule = HookSchedule()
    private let hooks: [Hook]
    private var now = Instant(sinceBoot: .seconds(100))
    private var queueKinds: [String: HookSchedule.QueueKind] = [:]
    private var lastOrder = TargetRole(
      virtualRouter: "r", digest: "", node: "a", role: .backup, from: .backup, priority: 100, reason: "", peer: nil,
      lease: .seconds(3), controlSocket: "")

    /// Only the hook with the name "claim" has `retry`.
    init(_ names: String...) {
      hooks = names.map { name in
        var hook = Hook([name])
        hook.retries = name == "claim"
        return hook
      }
    }

    func order(_ role: ClusterConfiguration.Role) -> [String] {
      lastOrder.role = role
      return handle(.target(lastOrder, hooks: hooks))
    }

    func repeatOrder(afterReinstallation: Bool) -> [String] {
      lastOrder = lastOrder.repeated(includingAllScripts: afterReinstallation, reason: "")
      return order(.active)
    }

    func finish(_ name: String, _ failure: HookFailure? = nil) throws -> [String] {
      handle(.finished(try #require(queueKinds[name]), failure))
    }

    func wait(_ seconds: Double, then event: HookSchedule.Event = .timer) -> [String] {
      now = now + .seconds(seconds)
      return handle(event)
    }

    func handle(_ event: HookSchedule.Event) -> [String] {
      schedule.handle(event, at: now).map { action in
        guard case .start(let hook, let order, let queueKind) = action else { return "kill" }
        queueKinds[hook.command[0]] = queueKind
        return "\(hook.command[0]) \(order.role.rawValue)"
      }
    }
  }

  private func holder() throws -> Helper {
    let helper = Helper("script")
    #expect(try helper.order(.active) + helper.finish("script") == ["script active"])
    return helper
  }

  @Test(
    "No change of role kills a script", arguments: ClusterConfiguration.Role.allCases,
    ClusterConfiguration.Role.allCases)
  func neverKilled(old: ClusterConfiguration.Role, new: ClusterConfiguration.Role) throws {
    let helper = Helper("script")
    #expect(helper.order(old) + helper.order(new) == ["script \(old.rawValue)"])
    let next = old == new ? [] : ["script \(new.rawValue)"]
    #expect(try helper.finish("script") == next)
  }

  @Test("Scripts run one after another, and roles in between are skipped")
  func sequence() throws {
    let helper = Helper("first", "second")
    #expect(helper.order(.backup) == ["first backup"])
    #expect(helper.order(.fault) + helper.order(.active) == [])
    #expect(try helper.finish("first") == ["first active"])
    #expect(try helper.finish("first", HookFailure("exit status 1")) == ["second active"])
    #expect(helper.schedule.progress?.isTakeoverScriptRunning == true, "without a gap, so both share one grace period")
    #expect(try helper.finish("second") == [])
    #expect(helper.schedule.progress == HookProgress(warning: "exit status 1"))
  }

  @Test("A script that hangs does not delay a hook with `retry`")
  func queueKinds() throws {
    let helper = Helper("script", "claim")
    #expect(helper.order(.backup) == ["script backup", "claim backup"])
    #expect(helper.order(.active) == ["kill"])
    #expect(try helper.finish("claim", HookFailure("killed")) == ["claim active"])
  }

  @Test("A hook with `retry` is repeated with a growing backoff, and only its first run counts for the grace")
  func retries() throws {
    let helper = Helper("claim")
    #expect(helper.order(.active) == ["claim active"])
    #expect(helper.schedule.progress?.isTakeoverScriptRunning == true)
    for backoff in [1.0, 2, 4, 8, 16, 32, 60, 60] {
      #expect(try helper.finish("claim", HookFailure("refused")) + helper.wait(backoff - 0.5, then: .heartbeat) == [])
      #expect(helper.wait(0.5) == ["claim active"])
      #expect(helper.schedule.progress == HookProgress(failure: "refused"))
    }
    #expect(try helper.finish("claim") == [])
    #expect(helper.schedule.progress == .done)
  }

  @Test("A script runs again after a reinstallation, without a grace, and not after a split brain")
  func repetition() throws {
    let helper = try holder()
    #expect(helper.repeatOrder(afterReinstallation: false) == [])
    #expect(helper.repeatOrder(afterReinstallation: true) == ["script active"])
    #expect(helper.schedule.progress == .running)
  }

  @Test("A script that still waits for its first run keeps its grace after a repetition")
  func repetitionBeforeFirstRun() throws {
    let helper = Helper("script")
    #expect(helper.order(.backup) == ["script backup"])
    #expect(helper.order(.active) + helper.repeatOrder(afterReinstallation: false) == [])
    #expect(helper.schedule.progress == .running)
    #expect(try helper.finish("script") == ["script active"])
    #expect(helper.schedule.progress?.isTakeoverScriptRunning == true)
  }

  @Test("If vipd hangs beyond its lease, `fault` runs, and `active` again when vipd runs steadily")
  func hang() throws {
    let helper = try holder()
    #expect(helper.wait(3) == [])
    #expect(try helper.wait(1) + helper.finish("script") == ["script fault"])
    #expect(helper.handle(.heartbeat) + helper.wait(0.5) == [])
    #expect(helper.handle(.heartbeat) == ["script active"])
  }

  @Test("After the watchdog has killed a hung vipd, `stop` waits 3.5 s for the next one")
  func killedAfterHang() throws {
    let helper = try holder()
    #expect(try helper.wait(10) + helper.finish("script") == ["script fault"])
    #expect(helper.handle(.daemonExited) + helper.wait(3.25) == [])
    #expect(helper.wait(0.25) == ["script stop"])
  }

  @Test("A helper that was stalled beyond the lease gives vipd time for a heartbeat")
  func stalledHelper() throws {
    let helper = try holder()
    #expect(helper.wait(4, then: .pause) + helper.wait(0.5) == [])
    #expect(helper.handle(.heartbeat) + helper.wait(3) == [])
  }

  @Test("`stop` runs 3.5 s after vipd has exited, when its lease is over")
  func daemonExits() throws {
    let helper = try holder()
    #expect(helper.handle(.daemonExited) + helper.wait(3.25) == [])
    #expect(try helper.wait(0.25) + helper.finish("script") == ["script stop"])
    #expect(!helper.schedule.hasWork)
  }
}
