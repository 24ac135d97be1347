import FuzzTargets
import Simulator
import TestTraits
import Testing

/// Runs each fuzz target with its seeds and kept inputs. `Tests/Tools/fuzz/run` generates new inputs.
///
/// The suite is serialized, because a target blocks its thread, and the control server needs one too.
@Suite("Fuzz targets", .secondTier, .serialized)
struct ReplayTests {
  @Test("The corpus meets the requirements of each target", arguments: allFuzzTargets.indices)
  func corpus(target: Int) {
    let target = allFuzzTargets[target]
    #expect(target.corpus.count > target.seeds.count, "\(target.name): no kept inputs")
    for input in target.corpus {
      do throws(Violation) {
        try target.check(input)
      } catch {
        Issue.record(error, "\(target.name): \(String(decoding: input, as: UTF8.self).debugDescription)")
      }
    }
  }

  @Test("No changed message crashes a node, its summary, its history, or its metrics")
  func changedMessages() throws {
    var random = SplitMix64(seed: 1)
    let seeds = EnvelopeTarget.seeds
    for _ in 0..<400 {
      var input = random.one(of: seeds)
      for _ in 0...random.below(2) { input[random.below(input.count)] ^= 1 << random.below(8) }
      try EnvelopeTarget.check(input)
    }
  }
}
