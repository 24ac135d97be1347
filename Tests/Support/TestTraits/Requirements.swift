// What a test needs beyond Swift. If that is missing, the test is skipped, and says why.

import Glibc
import Repository
import Testing

extension Trait where Self == ConditionTrait {
  /// The suite needs the shipped programs and the packages that `Tests/run integration` provides.
  public static var secondTier: Self {
    .enabled(if: getenv("VIPD_INTEGRATION") != nil, "in the second tier (run it with Tests/run integration)")
  }

  /// The test acts as another user.
  public static var needsRoot: Self { .enabled(if: geteuid() == 0, "not root (run it with sudo)") }

  /// The test makes namespaces or mounts. Root is not enough for that in an ordinary container.
  public static var needsNamespaces: Self {
    .enabled(if: namespaceObstacle == nil, "needs namespaces: \(namespaceObstacle ?? "")")
  }
}

/// Why this process cannot make the namespaces of a test bed, with the remedy; nil if it can. `Tests/run` asks the same
/// script before it builds.
private let namespaceObstacle: String? = {
  let script = "\(Repository.root)/Packaging/scripts/namespaces"
  guard let output = popen("'\(script)' check 2>&1", "re") else { return "cannot run \(script)" }
  var bytes = [UInt8](repeating: 0, count: 1024)
  let count = fread(&bytes, 1, bytes.count, output)
  guard pclose(output) != 0 else { return nil }
  return String(decoding: bytes[..<count], as: UTF8.self).split(separator: "\n").joined(separator: " ")
}()
