import Glibc
import HostTools

/// One process's use of one resource during a soak test, and the rule that tells a leak from noise.
struct Usage: Sendable, Encodable {
  enum Resource: String, Sendable, Encodable, CaseIterable {
    /// Anonymous memory, in KiB.
    case memory
    case descriptors
    case threads

    /// The growth in the whole run that is still noise. Dispatch adds threads under load, each with its own caches.
    var maxTotalGrowth: Int { self == .memory ? 1024 : 4 }

    func amount(usedBy process: pid_t) -> Int {
      switch self {
      case .memory: ProcessFamily.kibibytes("Anonymous:", of: process)
      case .descriptors: SmallFile.names(in: "/proc/\(process)/fd").count
      case .threads: SmallFile.names(in: "/proc/\(process)/task").count
      }
    }
  }

  let node: String
  let process: String
  let resource: Resource
  /// The amounts, in the order of time.
  var samples: [Int] = []

  /// The median of each quarter of the run.
  var quarters: [Int] {
    let length = samples.count / 4
    precondition(length > 0, "each quarter needs a sample")
    return (0..<4).map { quarter in samples.dropFirst(quarter * length).prefix(length).sorted()[length / 2] }
  }

  /// The growth per quarter that is still noise. The heap's high-water mark rises by a few pages now and then, and
  /// Dispatch's caches, of up to 80 KiB for each thread, are still filling.
  private var tolerance: Int { resource == .memory ? 64 : 0 }

  /// Whether the amount grew from each quarter to the next, or in large steps, as a leaking hash table does.
  var keepsGrowing: Bool {
    let increases = zip(quarters, quarters.dropFirst()).map { earlier, later in later - earlier }
    let isSteady = increases.allSatisfy { $0 > tolerance }
    return isSteady || increases.reduce(0, +) > resource.maxTotalGrowth
  }
}
