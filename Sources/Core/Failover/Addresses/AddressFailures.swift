// What has gone wrong with the addresses of one virtual router on this host. If the kernel rejects them, the node stays
// out of the election for a while.

import NetworkTypes
import RouterTypes

/// The kernel's errors for one virtual router's addresses and routes, and the backoff after a refusal.
public struct AddressFailures: Sendable {
  /// The error message for each address that the kernel has rejected. Empty during the next try.
  public private(set) var refusals: [IPAddress: String] = [:]
  public private(set) var routeFailures: [String] = []
  /// How often other programs have removed the addresses since vipd started.
  public private(set) var losses = 0

  /// The wait before the next try. It doubles with each refusal in a row, because each try takes the addresses from a
  /// healthy node.
  private(set) var backoff: Duration?
  /// When the backoff ends, and the node rejoins the election; nil if no backoff is running.
  private(set) var deadline: Instant?

  private static let minBackoff = Duration.seconds(5)
  private static let maxBackoff = Duration.seconds(300)

  var blocker: ParticipationBlocker? {
    guard let first = refusals.min(by: { $0.key < $1.key }) else { return nil }
    return .addressesRefused(first.value)
  }

  mutating func endBackoff() {
    refusals = [:]
    deadline = nil
  }

  /// Starts a backoff if the kernel has refused an address. Does nothing while a backoff runs.
  ///
  /// - Parameter new: empty if the kernel has accepted all addresses.
  mutating func recordInstallation(refusals new: [IPAddress: String], at now: Instant) {
    guard deadline == nil else { return }
    guard !new.isEmpty else {
      backoff = nil
      return
    }
    let length = min(max((backoff ?? .zero) * 2, Self.minBackoff), Self.maxBackoff)
    refusals = new
    backoff = length
    deadline = now + length
  }

  mutating func recordRoutes(failures: [String]) { routeFailures = failures }

  mutating func countLoss() { losses += 1 }

  /// Resets the backoff, because a new interface may accept the addresses.
  mutating func forgetRefusals() {
    endBackoff()
    backoff = nil
  }
}
