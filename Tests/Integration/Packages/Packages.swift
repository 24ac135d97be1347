import Glibc
import Repository
import Testing

/// The packages of `Packaging/scripts/deb` and `Packaging/scripts/rpm`, and the system that hosts boot.
/// `Tests/run integration` builds them before it runs these tests.
enum Packages {
  static let directory = "\(Repository.root)/.build/packages"

  /// The last file there with this ending, in alphabetical order.
  static func find(_ ending: String) throws -> String {
    try #require(
      names(in: directory).last { $0.hasSuffix(ending) }.map { "\(directory)/\($0)" }, "no \(ending) in \(directory)")
  }

  /// A system that hosts can boot. `Tests/Integration/Packages/image` makes them.
  enum System: String {
    /// This machine's distribution.
    case own
    case debian13 = "trixie"

    var directory: String { "\(Repository.root)/.build/hosts/\(rawValue)" }
  }

  private static func names(in path: String) -> [String] {
    guard let listing = opendir(path) else { return [] }
    defer { closedir(listing) }
    var names: [String] = []
    while let entry = readdir(listing) {
      names.append(
        withUnsafePointer(to: &entry.pointee.d_name) { name in
          name.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        })
    }
    return names.sorted()
  }
}
