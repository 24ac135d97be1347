import Testbed
import Testing

/// A program of the optimized build. Sweeps call it for work that would take many minutes in the unoptimized tests.
enum ShippedProgram: String {
  case explore, vipctl

  /// Runs the program, and records its output as an issue unless it exits with 0.
  ///
  /// - Parameter file: the text of a file, whose path becomes the last argument.
  @discardableResult
  func expectSuccess(_ arguments: String..., file: String? = nil) async throws -> String {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      var arguments = arguments
      if let file { arguments.append(try testbed.client.write(file, toRun: "input.txt")) }
      let process = try testbed.client.spawn(Programs.beside(rawValue), arguments)
      let status = try await process.wait(within: .seconds(300))
      #expect(status.isSuccess, "\(file ?? "")\n\(process.log.suffix(50_000))")
      return process.log
    }
  }
}
