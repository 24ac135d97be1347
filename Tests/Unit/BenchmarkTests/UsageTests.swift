import Testing

@testable import benchmark

/// The soak test must fail on a leak, and on nothing else.
struct UsageTests {
  private func keepsGrowing(_ resource: Usage.Resource, _ amount: (_ move: Int) -> Int) -> Bool {
    Usage(node: "n1", process: "vipd", resource: resource, samples: (0..<4000).map(amount)).keepsGrowing
  }

  @Test("A leak of 100 bytes per move, or of a descriptor now and then, is found")
  func leaks() {
    #expect(keepsGrowing(.memory) { move in 7000 + move / 10 })
    #expect(keepsGrowing(.descriptors) { move in 30 + move / 900 })
  }

  @Test("A table that doubles its size is found, although it is flat for half of the run")
  func steps() {
    #expect(keepsGrowing(.memory) { move in 7000 + [512, 1024, 1024, 2048][move / 1000] })
  }

  @Test("A cache that fills up, a single small step, and brief peaks are no leaks")
  func bounded() {
    #expect(!keepsGrowing(.memory) { move in 7000 + min(move, 2000) / 4 })
    #expect(!keepsGrowing(.memory) { move in move < 3000 ? 7000 : 8000 })
    #expect(!keepsGrowing(.threads) { move in move < 3000 ? 11 : 13 })
    #expect(!keepsGrowing(.descriptors) { move in move.isMultiple(of: 10) ? move : 30 })
  }

  @Test("The measured growth of a helper whose caches are still filling is no leak")
  func helpers() {
    let usage = Usage(node: "n1", process: "vipd-checks", resource: .memory, samples: [3768, 3804, 3844, 3888])
    #expect(!usage.keepsGrowing)
  }
}
