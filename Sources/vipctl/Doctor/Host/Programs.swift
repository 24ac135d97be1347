// Runs programs such as `nft` and `systemctl`, with a timeout.

import Subprocess
import SystemPackage

/// What a program printed.
package struct ProgramAnswer: Sendable {
  package var isSuccess: Bool
  package var output: String
  /// The last line of its standard error.
  package var error: String
}

package enum Programs {
  private static let timeout = Duration.seconds(10)

  /// - Parameters:
  ///   - program: a path, or a name to search for.
  /// - Returns: nil if the program does not exist or timed out.
  package static func run(
    _ program: String, _ arguments: [String], directory: String = "/"
  ) async -> ProgramAnswer? {
    await withTaskGroup(of: ProgramAnswer?.self) { group in
      group.addTask {
        guard
          let result = try? await Subprocess.run(
            program.contains("/") ? .path(FilePath(program)) : .name(program), arguments: Arguments(arguments),
            workingDirectory: FilePath(directory),
            output: .string(limit: 1 << 20),
            error: .string(limit: 65_536))
        else { return nil }
        let error = result.standardError.split(separator: "\n").last.map(String.init) ?? ""
        return ProgramAnswer(
          isSuccess: result.terminationStatus.isSuccess, output: result.standardOutput, error: error)
      }
      group.addTask {
        try? await Task.sleep(for: timeout)
        return nil
      }
      defer { group.cancelAll() }
      return await group.next() ?? nil
    }
  }
}
