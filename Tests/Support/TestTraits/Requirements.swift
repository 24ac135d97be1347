// What a test needs beyond Swift. If that is missing, the test is skipped, and says why.

import Glibc
import HostTools
import Repository
import Testing
import TextOutput

extension Trait where Self == ConditionTrait {
  /// The suite needs the shipped programs and the packages that `Tests/run integration` provides.
  public static var secondTier: Self {
    .enabled(if: getenv("VIPD_INTEGRATION") != nil, "in the second tier (run it with Tests/run integration)")
  }

  /// The test acts as another user.
  public static var needsRoot: Self { .enabled(if: geteuid() == 0, "not root (run it with sudo)") }

  /// The test needs a capability that root does not have in a user namespace, such as to exceed net.core.wmem_max.
  public static var needsHostRoot: Self {
    let mapsAllUsers = SmallFile.text("/proc/self/uid_map")?.contains("\(UInt32.max)") ?? true
    return .enabled(if: geteuid() == 0 && mapsAllUsers, "not the host's root (run it with sudo)")
  }

  /// The test makes namespaces or mounts. Root is not enough for that in an ordinary container.
  public static var needsNamespaces: Self {
    let obstacle = namespaceObstacle ?? Tool.obstacle(toUsing: [.ip, .nft, .pgrep])
    return .enabled(if: obstacle == nil, "needs namespaces: \(obstacle ?? "")")
  }

  /// The test runs another project's program. `Tests/run` installs it, but `swift test` does not.
  public static func needs(_ tool: Tool) -> Self {
    let obstacle = Tool.obstacle(toUsing: [tool])
    return .enabled(if: obstacle == nil, "\(obstacle ?? "")")
  }

  /// The test uses ::1 in this machine's own network namespace.
  public static var needsIPv6Loopback: Self {
    let loopback = String(repeating: "0", count: 31) + "1"
    return .enabled(if: SmallFile.text("/proc/net/if_inet6")?.contains(loopback) == true, "lo does not have ::1")
  }
}

/// A program that a minimal system lacks. The raw value is Debian's package.
public enum Tool: String {
  case curl, keepalived, openssl, strace
  case ip = "iproute2"
  case nft = "nftables"
  case pgrep = "procps"

  private var isOnPath: Bool {
    let directories = (Terminal.variable("PATH") ?? "").split(separator: ":")
    return directories.contains { access("\($0)/\(self)", X_OK) == 0 }
  }

  /// Which of the programs is missing, with the remedy; nil if none is.
  fileprivate static func obstacle(toUsing tools: [Tool]) -> String? {
    tools.first { !$0.isOnPath }.map { "\($0) is not on the PATH (apt-get install \($0.rawValue))" }
  }
}

/// Why this process cannot make the namespaces of a test bed, with the remedy; nil if it can. `Tests/run` asks the same
/// script before it builds.
private let namespaceObstacle: String? = {
  let script = "\(Repository.root)/Packaging/scripts/namespaces"
  guard let output = popen("\(script.shellWord) check 2>&1", "re") else { return "cannot run \(script)" }
  var bytes = [UInt8](repeating: 0, count: 1024)
  let count = fread(&bytes, 1, bytes.count, output)
  guard pclose(output) != 0 else { return nil }
  return String(decoding: bytes[..<count], as: UTF8.self).split(separator: "\n").joined(separator: " ")
}()
