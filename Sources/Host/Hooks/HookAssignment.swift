// What a role means for one helper: which programs run, with which arguments, and which units start or stop.

import Configuration
import HealthChecks
import HostTools
import NetworkTypes
import RouterTypes
import Status
import TextOutput
import VRRP

/// One helper's share of a ``HookOrder``: the steps that bring a virtual router's hooks to a role.
package struct HookAssignment: Sendable {
  package var order: HookOrder
  package let router: ClusterConfiguration.VirtualRouter
  private let cluster: String
  /// The entries of `notify` for which this helper has the right user.
  let programs: [ClusterConfiguration.Program]
  /// Whether this helper runs as root. Only the root helper starts and stops units.
  private let isRoot: Bool
  /// Sends a result to vipd.
  private(set) var report: @Sendable (HookResult) -> Void

  package init(
    order: HookOrder, router: ClusterConfiguration.VirtualRouter, cluster: String,
    programs: [ClusterConfiguration.Program], isRoot: Bool, report: @escaping @Sendable (HookResult) -> Void
  ) {
    self.order = order
    self.router = router
    self.cluster = cluster
    self.programs = programs
    self.isRoot = isRoot
    self.report = report
  }

  /// One action: run a script or send a request, or start or stop the systemd unit with this name.
  enum Step: Sendable {
    case program(ClusterConfiguration.Program)
    case start(String)
    case stop(String)

    var isProgram: Bool {
      guard case .program = self else { return false }
      return true
    }

    var runsOnce: Bool {
      guard case .program(let program) = self else { return false }
      return program.runsOnce
    }

    var isStart: Bool {
      guard case .start = self else { return false }
      return true
    }
  }

  /// The steps for the role, in order. Units start last, and stop first.
  var steps: [Step] {
    let programSteps = programs.filter(isDue).map(Step.program)
    if order.isHolding { return programSteps + startedUnits.map(Step.start) }
    let stopSteps = isRoot ? router.units.reversed().map(Step.stop) : []
    return order.isLeaving ? stopSteps : stopSteps + programSteps
  }

  /// Whether this assignment ends a step that still runs for an earlier order, instead of waiting for it.
  ///
  /// A step that works for the opposite role is ended. But a script that runs once may be between the stop and the
  /// start of a service, which would then stay down. So it may finish, unless something depends on the new role.
  func interrupts(_ step: Step, of earlier: HookOrder) -> Bool {
    guard earlier.isHolding != order.isHolding else { return false }
    return !step.runsOnce || isAwaited
  }

  /// Whether clients or the next holder may depend on the completion of this assignment.
  private var isAwaited: Bool {
    if order.isHolding { return !steps.isEmpty }
    let mayGuardData = router.needsQuorum || !router.units.isEmpty
    let hasRequiredStep = !steps.allSatisfy(\.runsOnce)
    return mayGuardData || hasRequiredStep
  }

  /// Whether the cluster file wants a program to run in this role and on this node.
  private func isDue(_ program: ClusterConfiguration.Program) -> Bool {
    guard program.roles.contains(order.role), let node = NodeName(order.node) else { return false }
    return program.runs(on: node)
  }

  /// The units that this helper must start and keep running.
  var startedUnits: [String] { isRoot && order.isHolding ? router.units : [] }

  /// The assignment that replaces this one if vipd does not renew the lease: the role `stop`, without reports.
  package var abandoned: HookAssignment {
    var next = self
    next.order.role = .stop
    next.order.from = .active
    next.order.peer = nil
    next.order.isLeaving = false
    next.order.isDone = false
    next.order.reason = "vipd has ended or hangs, and the lease is over"
    next.order.haveScriptsRun = nil
    next.report = { _ in }
    return next
  }

  /// Makes one attempt at a step.
  ///
  /// - Returns: Nil if the step has succeeded.
  func perform(_ step: Step) async -> StepFailure? {
    switch step {
    case .program(let program):
      guard let request = program.request else {
        let failure = await TrackerHost().run(invocation(of: program), timeout: router.timeout)
        return failure.map { cause in StepFailure("notify \(program.command[0]): \(cause)") }
      }
      return await Webhook(request, on: NodeName(order.node), values: placeholders).send(within: router.timeout)
    case .start(let unit):
      guard let failure = await systemctl("start", unit) else { return nil }
      return StepFailure("\(unit) does not start: \(failure)")
    case .stop(let unit):
      guard let failure = await systemctl("stop", unit) else { return nil }
      // In quorum mode, the successor does not wait beyond the timeout, so the unit is killed.
      if router.needsQuorum, !Task.isCancelled { _ = await run(#"systemctl kill --signal KILL -- "$1""#, unit) }
      return StepFailure("\(unit) does not stop: \(failure)")
    }
  }

  /// The values for the placeholders in an HTTP request, by name.
  private var placeholders: [String: String] {
    let addresses = router.addresses.map(\.ip).filter { !$0.isLinkLocal }.map(\.description)
    return [
      "address": addresses.first ?? "", "addresses": addresses.joined(separator: " "), "cluster": cluster,
      "from": order.from.rawValue,
      "node": order.node, "peer": order.peer ?? "", "reason": order.reason, "role": order.role.rawValue,
      "virtual_router": router.name.rawValue,
    ]
  }

  /// A message about the first unit that has failed or ended after its start; nil if none has.
  func failedUnit() async -> String? {
    let succeedsIfEnded = """
      show() { systemctl show --value --property "$2" -- "$1"; }
      case $(show "$1" ActiveState) in
        failed) true ;;
        inactive) [ "$(show "$1" Type) $(show "$1" RemainAfterExit)" != "oneshot no" ] ;;
        *) false ;;
      esac
      """
    for unit in startedUnits where await run(succeedsIfEnded, unit) == nil {
      return "\(unit) has failed or ended (`systemctl status \(unit)`)"
    }
    return nil
  }

  /// Starts or stops a unit. Returns the cause of a failure, or nil after a success. If a unit fails, systemctl only
  /// refers to the journal, so the unit's last line there is added.
  ///
  /// At shutdown, systemd would stop a mount only after vipd, which waits for the mount. So dependencies are ignored
  /// then.
  private func systemctl(_ verb: String, _ unit: String) async -> String? {
    await run(
      """
      begin=$(date +%s)
      [ "\(verb) $(systemctl is-system-running)" = "stop stopping" ] && mode=ignore-dependencies
      systemctl \(verb) ${mode:+--job-mode=$mode} -- "$1" && exit
      journalctl --sync
      journalctl --quiet --lines 1 --output cat --since "@$begin" "_SYSTEMD_UNIT=$1"
      exit 1
      """, unit)
  }

  /// Runs a shell script with a unit's name as `$1`. Returns the cause of a failure, or nil after a success.
  private func run(_ script: String, _ unit: String) async -> String? {
    await TrackerHost().run(Invocation(["/bin/sh", "-c", script, "sh", unit]), timeout: router.timeout)
  }

  private static func isShellSafe(_ character: Character) -> Bool {
    let isAlphanumeric = character.isLetter || character.isNumber
    if character.isASCII, isAlphanumeric { return true }
    return " .,:_".contains(character)
  }

  /// The order's peer; nil unless it is a node's name or an IP address.
  private var validPeer: String? {
    guard let peer = order.peer else { return nil }
    let isValid = NodeName(peer) != nil || IPAddress(peer) != nil
    return isValid ? peer : nil
  }

  /// The invocation of a script. It gets the transition in environment variables, and as JSON on standard input.
  ///
  /// Texts from vipd are checked, because a script that runs as root may give them to a shell.
  private func invocation(of program: ClusterConfiguration.Program) -> Invocation {
    let reason = printable(order.reason).filter { character in !isRoot || Self.isShellSafe(character) }
    let peer = validPeer
    // The roles `fault` and `stop` are both the state `initialize`.
    let role = order.role.rawValue
    let state = StateName(rawValue: role) ?? .initialize
    let vrid = Int(router.advertisedVRID.rawValue)
    let addresses = router.addresses.map(\.address.description)

    let environment = [
      "VIPD_CLUSTER": cluster, "VIPD_NODE": order.node, "VIPD_VIRTUAL_ROUTER": router.name.rawValue,
      "VIPD_VRID": "\(vrid)", "VIPD_ADDRESSES": addresses.joined(separator: " "), "VIPD_FROM": order.from.rawValue,
      "VIPD_STATE": state.rawValue, "VIPD_ROLE": role, "VIPD_REASON": reason, "VIPD_PEER": peer ?? "",
    ]
    let notice: JSONObject = [
      "time": Duration.wallClock.timestamp(), "cluster": cluster, "node": order.node,
      "virtual_router": router.name.rawValue, "vrid": vrid, "addresses": addresses, "from": order.from, "to": state,
      "role": role, "reason": reason, "peer": ExplicitNull(wrappedValue: peer),
    ]
    // Text and numbers can always be written as JSON.
    let json = (try? JSON.line(notice)) ?? ""
    let substitutions = [
      "$STATE": order.role == .active ? "MASTER" : role.uppercased(), "$PRIORITY": "\(order.priority)",
    ]
    return Invocation(
      program.command.map { substitutions[$0] ?? $0 }, user: program.user, environment: environment,
      input: Array((json + "\n").utf8))
  }
}
