import Testbed

/// The part of `--help` that explains the names of the cases, the columns, and the daemons' configuration.
enum Legend {
  static var text: String { [names, faults, setups, observation, columns, files].joined(separator: "\n\n") }

  private static let names = """
    A case's name is FAULT/PLACE/LENGTH/SET-UP. The place is holder, standby, or all. The length is a moment of \
    0.3 s, 1s, 2s, 5s, for-good, or repeated, which is 2 s of every 3 s, eight times. In a drill, the fault hits the \
    holder six times, each time 3 to 4 s after the previous node was repaired. The set-up plain has two nodes on one \
    IPv4 network, the service on each host, and no health check. Join the differences from it with +.
    """

  private static var faults: String {
    let lines: [String] = Fault.allCases.map { "  \($0.rawValue): \($0.meaning)" }
    return "FAULTS:\n" + lines.joined(separator: "\n")
  }

  private static var setups: String {
    let lines: [String] = Feature.allCases.map { "  \($0.rawValue): \($0.meaning)" }
    return "SET-UPS:\n" + lines.joined(separator: "\n")
  }

  private static let observation = """
    Clients are observed until 15 s after the fault, so that a first failback counts too. After a permanent stop or \
    drain, they are observed for 25 s, and after a permanent port-drops-ip in the set-up plain, for 75 s. No watchdog \
    restarts a daemon, except vipd in helper-kill. These timers are longer than most observations:
      both daemons announce the address again: 60 s
      a demotion expires: 10 minutes
      vipd delays a failback after repeated failures: up to 10 minutes
      vipd retries a failed handover: 30 s or more
      vipd kills a notify script that hangs: 30 s
      vipd distrusts a switch port on which it has heard no host: up to 60 s
      vipd warns about a standby's closed port: 60 s
    """

  private static let columns = """
    COLUMNS:
      FAILED: connections that were refused or reset, or had no answer for 8 s.
      DELAYED: connections that hung for more than 1 s, and then continued.
      NO RESET: the failed idle connections whose clients received no reset. They do not count twice in the verdict.
      NO SERVICE: the seconds in which a new connection had no answer within half a second.
      MOVES: how often the address moved. A second holder that comes and goes counts twice. A + means that the \
    failback had not happened by the end. A run in which only vipd's failback was pending is never a win.
      PROBE: "false OK" if, in any run, `vipctl probe` said OK, "reachable", or only "no standby" more than 3 s into \
    an outage. "false alarm" if it said "not held", "unhealthy", or "unreachable" when clients had been served for \
    3 s. Without an outage, each node is probed every 8 s.
    """

  private static var files: String {
    let setup = Setup(features: [.script])
    let keepalivedFile = setup.keepalivedFile(for: "n1", .expert, isWeighted: false)
    return """
      This is vipd's file in the set-up script:

      \(setup.vipdFile)
      This is keepalived's file on n1:

      \(keepalivedFile)
      The weighted variant has `weight -50`, and neither `preempt_delay` nor `nopreempt`. In the cases with a reload, \
      keepalived has no real-time priority, because the kernel can kill it for that after a reload.
      """
  }
}
