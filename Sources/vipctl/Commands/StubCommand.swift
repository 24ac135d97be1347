// `vipctl stub …`: runs on the nodes of a rehearsal in place of a proxy, dockerd, or a check script. Hidden from users.

import ArgumentParser
import Testbed

struct StubCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "stub", abstract: "Replaces a program in a rehearsal.", shouldDisplay: false)

  @Argument(parsing: .captureForPassthrough) var arguments: [String] = []

  func run() throws {
    throw ExitCode(Stubs.main(arguments))
  }
}
