// Runs programs such as `nft` and `systemctl`, with a timeout.

import Subprocess
import SystemPackage

/// What a program printed.
struct ProgramResult: Sendable {
  var isSuccess: Bool
  var output: String
}

/// Runs the tools of this host.
enum Programs {
  private static let timeout = Duration.seconds(10)
  private static let maxOutputBytes = 1 << 20

  /// Runs a program until it ends, for ten seconds at most. Its output is parsed, so systemd's colors are turned off.
  ///
  /// - Parameter program: a name to search for.
  /// - Returns: nil if the program does not exist or timed out.
  static func run(_ program: String, _ arguments: [String]) async -> ProgramResult? {
    await withTaskGroup(of: ProgramResult?.self) { group in
      group.addTask {
        guard
          let result = try? await Subprocess.run(
            .name(program), arguments: Arguments(arguments), environment: .inherit.updating(["SYSTEMD_COLORS": "0"]),
            workingDirectory: "/", output: .string(limit: maxOutputBytes), error: .discarded)
        else { return nil }
        return ProgramResult(isSuccess: result.terminationStatus.isSuccess, output: result.standardOutput)
      }
      group.addTask {
        try? await Task.sleep(for: timeout)
        return nil
      }
      defer { group.cancelAll() }
      // The task that ends first decides: the program with its result, or the timer with nil.
      return await group.next() ?? nil
    }
  }
}
