import NetworkTypes

/// The addresses of the cluster file that this node leaves out, until probes show that no other host has them.
public struct WithheldAddresses: Sendable {
  public static let probeInterval: Duration = .seconds(3)
  /// So many probes in a row must find no other host, because it may only have been busy.
  private static let minSilences: Int = 3
  /// Without a peer to show that the network works, the silence must outlast a switch port that still blocks.
  private static let minSilenceAlone: Duration = .seconds(60)

  /// The result of asking the network. An address in no set is on a standby, or the probe has failed.
  public struct Probe: Sendable {
    let answered: Set<IPAddress>
    let silent: Set<IPAddress>
    /// The addresses whose network has no carrier.
    let unasked: Set<IPAddress>
    /// Whether a peer is heard, or none can be.
    let hasNetwork: Bool

    public init(answered: Set<IPAddress>, silent: Set<IPAddress>, unasked: Set<IPAddress> = [], hasNetwork: Bool) {
      self.unasked = unasked
      self.answered = answered
      self.silent = silent
      self.hasNetwork = hasNetwork
    }
  }

  /// The addresses that were seen on another host.
  public private(set) var confirmed: Set<IPAddress>
  /// Those that await their first probe.
  public private(set) var suspected: Set<IPAddress> = []
  /// Since when each confirmed address is silent, and in how many of the latest probes beside a working network.
  private var silences: [IPAddress: (since: Instant, count: Int)] = [:]

  init(_ confirmed: Set<IPAddress>) { self.confirmed = confirmed }

  public var all: Set<IPAddress> { confirmed.union(suspected) }

  mutating func suspect(_ addresses: Set<IPAddress>) { suspected.formUnion(addresses.subtracting(confirmed)) }

  /// - Returns: The confirmed addresses that have become free.
  mutating func record(_ probe: Probe, at now: Instant) -> Set<IPAddress> {
    silences = silences.filter { probe.silent.contains($0.key) }
    for address in confirmed.intersection(probe.silent) {
      let last: (since: Instant, count: Int) = silences[address] ?? (now, 0)
      silences[address] = (last.since, probe.hasNetwork ? last.count + 1 : 0)
    }
    let free: Set<IPAddress> = Set(
      silences.filter { $0.value.count >= Self.minSilences || now - $0.value.since >= Self.minSilenceAlone }.keys)
    confirmed = confirmed.subtracting(free).union(suspected.intersection(probe.answered))
    suspected.formIntersection(probe.unasked)
    return free
  }
}
