import Glibc
import NetworkTypes
import ProblemTypes
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import Daemon
@testable import Status

/// A problem ends when its cause ends. These are the ones that only a holder can have.
@Suite(.usesRealTime) struct ProblemEndTests {
  private func kinds(_ harness: Harness) async -> [Problem.Kind] {
    await harness.runningNode.status().health.problems.map(\.kind)
  }

  /// A better node advertises until this one has yielded, and has been notified that its address is gone.
  private func expectNoProblemAsBackup(_ harness: Harness) async throws {
    try await eventually("it is a Backup") {
      harness.hear(from: "10.0.0.2", priority: .contending(.pinned), centiseconds: 100)
      guard let router = await harness.runningNode.status().virtualRouters.first else { return false }
      return router.state == .backup && !router.addresses.contains(where: \.installed)
    }
    #expect(await kinds(harness) == [])
    await harness.end()
  }

  @Test("A failure to send is no longer reported once the node is a Backup")
  func advertisementsThatCannotBeSent() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    harness.host.failSending(HostNetworkFailure(subject: "eth0", operation: "send", cause: "no buffer", code: ENOBUFS))
    try await eventually("reported") { await kinds(harness) == [.notSent] }
    try await expectNoProblemAsBackup(harness)
  }

  @Test("An address conflict is no longer reported once the node is a Backup")
  func claimToTheVirtualAddress() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    let claim = GratuitousARP(
      address: IPv4Address(rawValue: 0x0a00_0009), hardwareAddress: MACAddress(bytes: [2, 0, 0, 0, 0, 9])!)
    try await harness.becomesActive()
    try await eventually("it has the address") {
      await harness.runningNode.status().virtualRouters.first?.addresses.allSatisfy(\.installed) == true
    }
    try await eventually("reported") {
      harness.host.claim([ReceivedFrame(bytes: claim.frame, interfaceIndex: 2)])
      try await eventually("read") { harness.host.claimsWaiting == 0 }
      return await kinds(harness) == [.addressConflict]
    }
    try await expectNoProblemAsBackup(harness)
  }
}
