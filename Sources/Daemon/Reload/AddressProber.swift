import Failover
import HostTools
import NetworkTypes
import Status

/// Keeps this node from taking an address that another host has: it finds the addresses that the cluster has retired, and
/// probes all that the ``FileLedger`` withholds.
final class AddressProber {
  private let context: NodeContext
  /// Nil once all virtual routers are examined, and after a reload, whose trial has judged its addresses.
  private var retirements: RetiredAddressWatch?
  /// Nil while a probe is running.
  private var nextProbe: Instant? = .now()
  /// The suspects that the ledger does not know yet.
  private var newSuspects: Set<IPAddress> = []

  init(_ context: NodeContext) {
    self.context = context
    retirements = RetiredAddressWatch(context.ownRouters)
  }

  func recordReload() {
    retirements = nil
    newSuspects = []
  }

  /// Whether ``withholdSuspects()`` must be called at once, because a failback may be only a hello away.
  func findsSuspects(at now: Instant) -> Bool {
    guard let suspects = retirements?.takeSuspects(in: context.driver.node, at: now) else { return false }
    if retirements?.isDone == true { retirements = nil }
    newSuspects.formUnion(suspects)
    return !suspects.isEmpty
  }

  func withholdSuspects() {
    context.record(.suspected(exchange(&newSuspects, with: [])))
    nextProbe = nextProbe.map { _ in .now() }
  }

  /// Whether ``probe()`` must be called now.
  func takeDueProbe(at now: Instant) -> Bool { !context.withheldAddresses.isEmpty && nextProbe.takeIfDue(at: now) }

  /// Nil if more addresses were withheld meanwhile. Another probe is due then.
  nonisolated(nonsending) func probe() async -> WithheldAddresses.Probe? {
    let asked: Set<IPAddress> = context.withheldAddresses
    let search = AddressInUse(new: context.cluster, context)
    let members = context.driver.node.members
    let hasNetwork: Bool = members.isEmpty || members.contains { $0.isAlive(at: .now()) }
    let findings: [AddressInUse.Finding]? = try? await search.findings()
    let isComplete: Bool = context.withheldAddresses.isSubset(of: asked)
    nextProbe = .now() + (isComplete ? WithheldAddresses.probeInterval : .zero)
    guard isComplete else { return nil }
    let answered: Set<IPAddress> = Set(findings?.filter(\.isOnUnknownHost).map(\.address) ?? [])
    let silent: Set<IPAddress> = findings.map { search.probedAddresses.subtracting($0.map(\.address)) } ?? []
    let own: [IPAddress] = context.driver.interfaces.flatMap(\.addresses).map(\.ip)
    let unasked: Set<IPAddress> = asked.subtracting(search.probedAddresses).subtracting(own)
    return WithheldAddresses.Probe(answered: answered, silent: silent, unasked: unasked, hasNetwork: hasNetwork)
  }
}
