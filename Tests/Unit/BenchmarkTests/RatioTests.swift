import Testing

@testable import benchmark

/// The ratios of vipd to keepalived in the benchmark's report.
struct RatioTests {
  private func footprints(_ contender: Contender, _ checks: Contender.Checks, shares: [Double], kib: Int) -> [Footprint]
  {
    shares.map { share in
      Footprint(
        contender: contender, setup: Contender.Setup(checks: checks), node: "n1", role: .holder, processes: 1,
        threads: 1, residentKib: kib, processorShare: share)
    }
  }

  @Test("A ratio compares the sums over the nodes, and needs both daemons in the same set-up")
  func sums() {
    var report = Report()
    report.add(footprints(.vipd, .none, shares: [8, 8, 8], kib: 100))
    report.add(footprints(.vipd, .script, shares: [4, 1, 1], kib: 30))
    #expect(report.ratios.isEmpty)
    report.add(footprints(.keepalived, .script, shares: [1, 1, 2], kib: 10))
    #expect(report.ratios.map(\.setup.checks) == [.script])
    #expect(report.ratios.map(\.processorTime) == [1.5] && report.ratios.map(\.memory) == [3])
  }
}
