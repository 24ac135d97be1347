import ArgumentParser
import Configuration
import ControlAPI
import Glibc
import HostTools
import TextOutput

/// Runs vipctl with this process's arguments, and exits.
public func runVipctl() -> Never {
  // Without root, libdispatch cannot raise the priority of its threads, and would write that to the system's log at
  // each call.
  setenv("LIBDISPATCH_LOG", "NO", 0)
  Task {
    await Vipctl.main()
    exit(EXIT_SUCCESS)
  }
  // The main thread must stay: /proc/self describes it.
  while true { pause() }
}

/// vipctl inspects and controls vipd. Each command has its own file in Commands.
struct Vipctl: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "vipctl",
    abstract: "Inspect and control vipd, the virtual IP failover daemon.",
    discussion: """
      Without a command, vipctl prints this node's status. The manual begins at /usr/share/doc/vipd/README.md.

      Exit codes: 0 success; 1 failure, with the reason on standard error; 64 usage error. \
      `probe` has the exit codes of a monitoring plugin.
      """,
    version: "vipctl \(vipdVersion)",
    subcommands: [ApplyAgentCommand.self],
    groupedSubcommands: [
      CommandGroup(
        name: "Daemon",
        subcommands: [
          StatusCommand.self, HistoryCommand.self, WatchCommand.self, ProbeCommand.self,
          MoveCommand.self, DrainCommand.self, ResumeCommand.self, WaitCommand.self, ReloadCommand.self,
          EditCommand.self, ApplyCommand.self,
        ]),
      CommandGroup(name: "Network and host", subcommands: [DoctorCommand.self, KeygenCommand.self]),
      // These do not need a running vipd.
      CommandGroup(
        name: "Cluster file",
        subcommands: [
          InitCommand.self, CheckCommand.self, ExplainCommand.self, ConvertCommand.self,
        ]),
    ],
    defaultSubcommand: StatusCommand.self)

  /// The entry point. It works like ArgumentParser's, except that the message of a failed command begins with the
  /// program's name.
  static func main() async {
    exitIfCommandIsUnknown()
    do {
      var command = try await asyncParseAsRoot()
      if var command = command as? any AsyncParsableCommand {
        try await command.run()
      } else {
        try command.run()
      }
    } catch {
      if exitCode(for: error) == .validationFailure { reportWrongUsage(error) }
      guard exitCode(for: error) == .failure, !message(for: error).isEmpty else { exit(withError: error) }
      Terminal.report(message(for: error))
      exit(withError: ExitCode.failure)
    }
  }
}

extension Vipctl {
  /// Prints the usage error, and exits. `probe` exits with UNKNOWN, because a monitoring system takes any code but 0 to
  /// 3 for a broken plugin.
  private static func reportWrongUsage(_ error: any Error) -> Never {
    Terminal.writeToStandardError(fullMessage(for: error).hidingPasswords)
    if message(for: error).lowercased().contains("unexpected argument"),
      CommandLine.arguments.dropLast().contains(where: { $0.hasSuffix(",") })
    {
      Terminal.report("a space after a comma ends a list (remove the space)")
    }
    let isProbe = CommandLine.arguments.dropFirst().contains { $0 == ProbeCommand.configuration.commandName }
    exit(withError: isProbe ? ExitCode(ProbeResult.Level.unknown.rawValue) : ExitCode.validationFailure)
  }

  /// Exits with a suggestion if the command is unknown. ArgumentParser would take it for an argument of `status`.
  private static func exitIfCommandIsUnknown() {
    guard let word = CommandLine.arguments.dropFirst().first, !word.hasPrefix("-") else { return }
    let commands = configuration.groupedSubcommands.flatMap { $0.subcommands }
    let names = commands.compactMap { $0.configuration.commandName } + ["help"]
    guard !names.contains(word), word != ApplyAgentCommand.name else { return }
    let hint = NearestWord.to(word, among: names).map { "did you mean '\($0)'?" } ?? "`vipctl --help` lists them"
    Terminal.report("\(printable(word)): no such command (\(hint))")
    exit(withError: ExitCode.validationFailure)
  }
}

/// Ends a command with exit code 1 and a message: `subject: cause (remedy)`.
struct CommandFailure: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
