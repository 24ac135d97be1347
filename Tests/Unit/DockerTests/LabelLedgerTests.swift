import Configuration
import HTTPClient
import NetworkTypes
import Testing

@testable import Docker

/// What is known about labels while containers come and go, and while Docker does not answer.
struct LabelLedgerTests {
  private let start = Instant(sinceBoot: .zero)

  private func running(_ name: String) -> Result<ContainerLabels, ConnectionFailure> {
    let service = LabeledService(name: name, addresses: "10.0.0.53", created: "1")
    let container = Container(id: "container-of-\(name)", state: "running", status: "Up")
    return .success(ContainerLabels(services: [service], survey: ContainerSurvey(containers: [name: [container]])))
  }

  @Test("A container that has gone is a failed check first, and its label is forgotten later")
  func removal() {
    var ledger = LabelLedger(known: [])
    ledger.record(running("dns"), at: start)
    #expect(ledger.report(at: start).health["dns"]?.state == .working)
    ledger.record(.success(ContainerLabels()), at: start)
    #expect(ledger.report(at: start).health["dns"] == ServiceHealth(.failed, "dns has no container here"))
    ledger.record(.success(ContainerLabels()), at: start + LabelLedger.removalDelay)
    #expect(ledger.report(at: start) == LabelReport())
  }

  @Test("A container that has gone does not keep its address from a renamed one")
  func renaming() {
    var ledger = LabelLedger(known: [])
    ledger.record(running("old"), at: start)
    ledger.record(running("new"), at: start)
    #expect(ledger.report(at: start).services.map(\.name) == ["new"])
  }

  @Test("If the containers cannot be read, the last result stays for a while, and a problem says why")
  func unreadable() {
    var ledger = LabelLedger(known: [])
    ledger.record(running("dns"), at: start)
    ledger.record(Result<ContainerLabels, _>.failure(ConnectionFailure(reason: "too large")), at: start)
    let report = ledger.report(at: start)
    #expect(report.health["dns"]?.state == .working)
    #expect(
      report.problems.map(\.text) == [
        "the containers cannot be read: too large"
      ])
    let later = start + LabelLedger.maxUnreadableTime * 2
    #expect(ledger.report(at: later).health["dns"] == .unknown("dns"))
    ledger.record(running("dns"), at: later)
    #expect(ledger.report(at: later).health["dns"]?.state == .working)
  }

  @Test("A Swarm that does not answer makes no container unhealthy")
  func silentSwarm() {
    var ledger = LabelLedger(known: [])
    ledger.record(running("dns"), at: start)
    ledger.record(Result<SwarmLabels, _>.failure(ConnectionFailure(reason: "no leader")), at: start)
    #expect(ledger.report(at: start + .seconds(600)).health["dns"]?.state == .working)
  }
}
