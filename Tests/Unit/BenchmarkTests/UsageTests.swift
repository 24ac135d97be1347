// The soak test must fail on a leak, and on nothing else.

import Testing

@testable import benchmark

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

  @Test("The small leak in the helpers of vipd 0.3.0 is found, and their noise without it is not")
  func helpers() {
    var usage = Usage(node: "n1", process: "vipd-checks", resource: .memory, samples: [4016, 4128, 4164, 4204])
    #expect(usage.keepsGrowing)
    usage.samples = [3784, 3828, 3880, 3896]
    #expect(!usage.keepsGrowing)
  }
}
