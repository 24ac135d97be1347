import Configuration
import NetworkTypes
import ProblemTypes

/// Keeps a restart from taking an address for which a reload was refused, because another host has it.
///
/// The next vipd uses the file on disk, but withholds that address, and probes it until the other host is gone.
final class RefusedAddresses {
  private static let probeInterval: Duration = .seconds(3)
  /// So many probes in a row must find no other host, because it may only have been busy.
  private static let requiredSilences: Int = 3

  private let context: NodeContext
  /// Nil while a probe is running.
  private var nextProbe: Instant? = .now()
  private var silences: [IPAddress: Int] = [:]

  init(_ context: NodeContext) { self.context = context }

  static func withheld(from file: ClusterConfiguration, given state: SavedState) -> Set<IPAddress> {
    state.refusedAddresses?.intersection(file.virtualRouters.flatMap(\.addresses).map(\.ip)) ?? []
  }

  var problems: [Problem] {
    context.withheldAddresses.sorted().map { address in
      Problem(
        .refusedAddress, address: address.description,
        "it leaves out \(address), because a reload has found that address on another host",
        advice: "correct the address, or remove it from that host; `vipctl reload --force` takes it anyway")
    }
  }

  /// Saves the addresses for the next vipd, together with those that this one withholds.
  func remember(_ refused: Set<IPAddress>) {
    let all: Set<IPAddress> = refused.union(context.withheldAddresses)
    context.store.update { $0.refusedAddresses = all.isEmpty ? nil : all }
  }

  /// Whether ``probe()`` must be called now.
  func takeDueProbe(at now: Instant) -> Bool { !context.withheldAddresses.isEmpty && nextProbe.takeIfDue(at: now) }

  /// Returns the withheld addresses that have become free.
  nonisolated(nonsending) func probe() async -> Set<IPAddress> {
    defer { nextProbe = .now() + Self.probeInterval }
    let search: AddressInUse = AddressInUse(new: context.cluster, context)
    // After a boot, the switch port may still block the probes.
    let members = context.driver.node.members
    let hasNetwork: Bool = members.isEmpty || members.contains { $0.isAlive(at: .now()) }
    let findings: [AddressInUse.Finding]? = try? await search.findings()
    let silent: Set<IPAddress> = findings.map { search.probedAddresses.subtracting($0.map(\.address)) } ?? []
    silences = Dictionary(uniqueKeysWithValues: silent.map { ($0, hasNetwork ? silences[$0, default: 0] + 1 : 0) })
    return context.withheldAddresses.filter { silences[$0, default: 0] >= Self.requiredSilences }
  }
}
