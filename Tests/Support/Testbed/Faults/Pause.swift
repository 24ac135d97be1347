// The ways in which something stands still although nothing has failed.

import NetworkTypes

public enum Pause: String, Sendable {
  case holder = "the holder, frames lost"
  case holderWithQueue = "the holder, frames late"
  /// A bond that changes its port does this.
  case holdersPort = "the holder's port, frames lost"
  case holdersLink = "the holder's link is down"
  case standby = "a standby, frames lost"
  case standbysPort = "a standby's port, frames lost"
  case standbysQueue = "a standby's port, frames late"
  case wholeSwitch = "the switch, frames lost"
  case switchWithQueue = "the switch, frames late"
}

/// Three nodes whose links can lose and queue frames.
public struct PausableNodes: Sendable {
  private let testbed: Testbed
  private let holder: TestbedNode
  private let standby: TestbedNode
  private let links: [String: SlowLink]

  public init(holder: String, standby: String, in testbed: Testbed) throws {
    (self.testbed, self.holder, self.standby) = (testbed, testbed[holder], testbed[standby])
    let links = try ["n1", "n2", "n3"].map { name in (name, try SlowLink(of: testbed[name], in: testbed)) }
    self.links = Dictionary(uniqueKeysWithValues: links)
  }

  /// The pause lasts while `body` runs.
  public func cause(_ pause: Pause, while body: () async throws -> Void) async throws {
    let frozen = [.holder: holder, .holderWithQueue: holder, .standby: standby][pause]
    try await frozen?.freeze()
    try setLinks(for: pause, isPaused: true)
    try await body()
    try setLinks(for: pause, isPaused: false)
    try frozen?.thaw()
  }

  private func setLinks(for pause: Pause, isPaused: Bool) throws {
    let delay: Duration = isPaused ? .seconds(3600) : .zero
    switch pause {
    case .holder, .holdersPort: links[holder.name]?.setDropping(isPaused)
    case .holderWithQueue: links[holder.name]?.setDelay(delay)
    case .holdersLink: try isPaused ? testbed.cutLink(of: holder) : testbed.restoreLink(of: holder)
    case .standby, .standbysPort: links[standby.name]?.setDropping(isPaused)
    case .standbysQueue: links[standby.name]?.setDelay(delay)
    case .wholeSwitch: for link in links.values { link.setDropping(isPaused) }
    case .switchWithQueue: for link in links.values { link.setDelay(delay) }
    }
  }
}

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
