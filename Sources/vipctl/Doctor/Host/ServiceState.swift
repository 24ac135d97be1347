import ProblemTypes

/// Checks whether vipd's service is enabled but not running.
enum ServiceState {
  static func findings(for context: DoctorContext) async -> [Problem] {
    guard context.status == nil,
      let result = await Programs.run(
        "systemctl", ["show", "vipd.service", "--property=UnitFileState,ActiveState,ConditionResult"]),
      result.isSuccess
    else { return [] }
    return findings(in: result.output)
  }

  /// The findings in the output of `systemctl show`.
  static func findings(in properties: String) -> [Problem] {
    guard properties.value(of: "UnitFileState") == "enabled", let state = properties.value(of: "ActiveState"),
      state != "active"
    else { return [] }
    // The package enables the unit before there is a cluster file, and systemd skips the start without one.
    let awaitsFirstStart = state == "inactive" && properties.value(of: "ConditionResult") == "no"
    guard !awaitsFirstStart else { return [] }
    return [
      Problem(
        .daemon, state == "failed" ? .error : .warning, "vipd.service", seen: "it is enabled but \(state)",
        why: "this node cannot hold or take over an address", advice: "start it, unless it was stopped on purpose",
        fix: ["journalctl --unit vipd --lines 20"])
    ]
  }
}
