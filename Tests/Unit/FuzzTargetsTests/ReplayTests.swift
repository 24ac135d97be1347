// Runs each fuzz target with its seeds and kept inputs. `Tests/Tools/fuzz/run` generates new inputs.

import FuzzTargets
import Testing

// Serialized: a target blocks its thread, and the control server needs one too.
@Suite("Fuzz targets", .serialized)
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
}
