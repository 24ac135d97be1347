import Configuration
import NetworkTypes

/// Tells a lasting loss of packets from a few lost ones, and from an outage, by the latest attempts of `verify`.
///
/// Only a timeout can be a lost packet. Each address counts by itself, because an attempt fails if any of them does.
struct PacketLoss: Sendable {
  private static let capacity: Int = 30
  /// The time that those attempts span.
  static let window: Duration = ClusterConfiguration.Verification.interval * capacity
  /// A loss begins with a fifth of the attempts, and ends only well below that, so that chance does not end it.
  private static let beginningTimeouts: Int = 6
  private static let lastingTimeouts: Int = 3
  private static let minInterruptions: Int = 4
  /// So many failures in a row are an outage.
  private static let outageFailures: Int = 10

  /// The share of timeouts for each address that loses packets.
  private var shares: [IPAddress: Int] = [:]
  /// The addresses that have timed out in each attempt, the oldest first.
  private var attempts: [Set<IPAddress>] = []

  /// The worst address's share, rounded to tens so that the report rarely changes; nil without a loss.
  var percent: Int? { shares.values.max() }

  /// - Parameter failuresInARow: of any kind, up to this attempt.
  mutating func record(timedOut: [IPAddress], failuresInARow: Int) {
    attempts = attempts.suffix(Self.capacity - 1) + [Set(timedOut)]
    let isOutage: Bool = failuresInARow >= Self.outageFailures
    let candidates: Set<IPAddress> = isOutage ? [] : Set(attempts.joined())
    shares = candidates.reduce(into: [:]) { new, address in new[address] = share(of: address) }
  }

  private func share(of address: IPAddress) -> Int? {
    let losses: [Bool] = attempts.map { $0.contains(address) }
    let timeouts: Int = losses.count { $0 }
    let interruptions: Int = zip(losses, losses.dropFirst()).count { earlier, later in !earlier && later }
    let begins: Bool = timeouts >= Self.beginningTimeouts && interruptions >= Self.minInterruptions
    let lasts: Bool = shares[address] != nil && timeouts >= Self.lastingTimeouts
    return begins || lasts ? (10 * timeouts + losses.count / 2) / losses.count * 10 : nil
  }
}
