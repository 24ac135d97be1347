// What has gone wrong with the addresses of one virtual router on this host: the kernel rejects them, or other programs keep removing them.
// Both make another node the better holder for a while.

import NetworkTypes
import VRRP

package struct AddressTroubles: Sendable {
  /// The error message for each address that the kernel has rejected. Empty during the next try.
  private(set) var refusals: [IPAddress: String] = [:]
  private(set) var routeFailures: [String] = []
  /// How often other programs have removed the addresses since vipd started.
  package private(set) var losses = 0

  /// Doubles with each refusal in a row, because each try takes the addresses from a healthy node.
  private(set) var pause: Duration?
  private var retry: Instant?
  /// The losses in the last minute.
  private var recentLosses: [Instant] = []
  private var retreat: (cause: String, end: Instant)?

  private static let firstPause = Duration.seconds(5)
  /// Also how long another node is preferred after the last loss.
  private static let longestPause = Duration.seconds(300)
  /// With more losses than this within a minute, another node should hold the addresses.
  package static let mostLosses = 10

  var blocker: Blocker? {
    if let first = refusals.min(by: { $0.key < $1.key }) { return .addressesRefused(first.value) }
    return retreat.map { .addressesRemoved($0.cause) }
  }

  var deadline: Instant? { earliest(retry, retreat?.end) }

  mutating func review(at now: Instant) {
    if retry.takeIfDue(at: now) { refusals = [:] }
    if let end = retreat?.end, end <= now { retreat = nil }
  }

  /// - Parameter new: empty if the kernel has accepted all addresses.
  mutating func noteInstallation(refusals new: [IPAddress: String], at now: Instant) {
    guard retry == nil else { return }
    pause = new.isEmpty ? nil : pause.map { min($0 * 2, Self.longestPause) } ?? Self.firstPause
    (refusals, retry) = (new, pause.map { now + $0 })
  }

  mutating func noteRoutes(failures: [String]) { routeFailures = failures }

  /// - Returns: The number of losses within a minute.
  mutating func noteLoss(of names: String, at now: Instant) -> Int {
    recentLosses = recentLosses.filter { now - $0 < .seconds(60) } + [now]
    losses += 1
    if recentLosses.count > Self.mostLosses {
      retreat = (
        "another program removed \(names) \(recentLosses.count) times within a minute", now + Self.longestPause
      )
    }
    return recentLosses.count
  }

  /// The interface is another one, which may accept the addresses.
  mutating func forgetRefusals() { (refusals, pause, retry) = ([:], nil, nil) }
}
