// A few open connections, for tests that count what a pause breaks.

import NetworkTypes

/// Five busy and five idle connections to each address.
public struct TenConnections: Sendable {
  private let idle: [Conversation]
  private let busy: [Transfers]

  public init(from client: TestbedNode, to addresses: [String]) throws {
    idle = try addresses.flatMap { address in try client.converse(with: address, count: 5) }
    // Each has a thread of its own, so that all send while the first one waits.
    busy = try addresses.flatMap { address in
      try (1...5).map { _ in try Transfers(from: client, to: address, count: 1, lasting: .seconds(3600)) }
    }
  }

  /// When each busy connection broke; nil while one has not.
  public var refusals: [Instant]? {
    let times = busy.compactMap(\.firstBreak)
    return times.count == busy.count ? times : nil
  }

  /// Ends the connections.
  ///
  /// - Returns: How many have broken.
  public func countBroken() -> Int {
    for transfer in busy { transfer.beginToStop() }
    return busy.count { $0.stop().broken > 0 } + idle.count { !$0.isWhole }
  }
}
