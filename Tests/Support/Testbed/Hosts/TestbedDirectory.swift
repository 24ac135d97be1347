import Glibc
import HostTools

/// The directory of a test bed. The process that made it holds a lock on it, so a later one can remove it if that
/// process was killed.
///
/// Nothing else needs to be removed: bridges, links, addresses, mounts, and processes exist only in namespaces, which
/// end with their owner.
public final class TestbedDirectory: Sendable {
  /// Unique on this machine.
  public let identifier: String
  public let path: String
  /// Open as long as this process lives.
  private let lock: Descriptor

  /// Creates a directory, after removing those of processes that have ended.
  init() throws(TestbedError) {
    let base = try Self.base()
    // One process at a time, because a new directory is not locked yet.
    let turn = try Descriptor(open(base, O_RDONLY | O_DIRECTORY | O_CLOEXEC), for: base)
    defer { withExtendedLifetime(turn) {} }
    flock(turn.number, LOCK_EX)
    for name in SmallFile.names(in: base) where Self.isAbandoned(name) { Files.remove("\(base)/\(name)") }
    identifier = String(UInt64.random(in: 0...UInt64.max), radix: 36)
    path = "\(base)/\(identifier)"
    try Files.makeDirectory(path)
    lock = try Descriptor(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), for: path)
    flock(lock.number, LOCK_EX)
  }

  /// Holds the directories of all test beds. Without root, `Packaging/scripts/namespaces` provides a writable /run.
  public static func base() throws(TestbedError) -> String {
    let path = "/run/vipd-testbeds"
    try Files.makeDirectory(path)
    return path
  }

  /// Whether the process with this test bed has ended.
  public static func isAbandoned(_ identifier: String) -> Bool {
    guard let base = try? base() else { return false }
    let directory = open("\(base)/\(identifier)", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard directory >= 0 else { return errno == ENOENT }
    defer { close(directory) }
    return flock(directory, LOCK_EX | LOCK_NB) == 0
  }
}
