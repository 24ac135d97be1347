import ArgumentParser
import Configuration
import ConfigurationFiles
import Doctor
import HealthChecks
import HostTools
import NetworkTypes

/// vipctl check: reports the errors in a cluster file, and summarizes what it does. Needs neither privileges nor a
/// running vipd.
struct CheckCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "check",
    abstract: "Check cluster files, and summarize what they do.",
    discussion: """
      Prints errors as file:line:column, and warns about valid settings that are probably mistakes, for example a weight that can \
      never move an address, or a script that cannot start on this node. It runs no script, and only root can test a script's permissions. vipd accepts and rejects the same files, with one exception: on a node whose \
      address is only on lo or a dummy interface, this command fails, and vipd waits for that to change. Requires neither a running vipd nor privileges.

      Exit codes: 0 all files are valid; 1 at least one is not; 64 usage error.
      """)

  @Argument(
    help: ArgumentHelp(
      "The cluster files; - is standard input. Default: \(ClusterFile.standardPath).", valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var files: [String] = []

  @Flag(help: "Print a JSON object for each file.")
  var json = false

  @Flag(help: "Treat warnings as errors.")
  var strict = false

  /// For the packages, which restart vipd only if its helpers could use the host's cluster file too.
  @Flag(help: .private)
  var helpers = false

  @OptionGroup var color: ColorOptions

  func run() async throws {
    var allAreValid = true
    let interfaces = HostInterface.all()
    let hostAddresses = Set(interfaces.flatMap(\.addresses).map(\.ip))
    let paths = files.isEmpty ? [ClusterFile.standardPath] : files
    let budget = ExaminationBudget()
    for (index, file) in paths.enumerated() {
      let programs = ProgramChecks(hostAddresses: hostAddresses) { script in
        budget.run(on: script.command) { Self.examine(script, in: file) } ?? [
          .notExamined(cause: ExaminationBudget.causeOfSkip)
        ]
      }
      do throws(UnreadableFile) {
        let outcome = try ClusterFile.load(path: file, localOnly: interfaces.localOnlyAddresses, programs: programs)
        let report = CheckReport(outcome)
        let separator = index > 0 && !json ? "\n" : ""
        Terminal.write(separator + (json ? report.json() : report.text(color.style)))
        if files.isEmpty { warnIfNoNode(of: outcome, on: hostAddresses) }
        if helpers, await !isUsableByHelpers(outcome, on: hostAddresses) { allAreValid = false }
        if report.exitCode(strict: strict) != 0 { allAreValid = false }
      } catch {
        Terminal.report(error.description)
        allAreValid = false
      }
    }
    if !allAreValid { throw ExitCode.failure }
  }

  private static func examine(_ script: ClusterConfiguration.Script, in file: String) -> [ProgramChecks.Finding] {
    let validation = ScriptValidation(script.command, user: script.user)
    // Any other file may be a draft, whose owner does not matter.
    let fileProblem = file == ClusterFile.standardPath ? validation.problem(withClusterFile: file) : nil
    var findings: [ProgramChecks.Finding] = []
    if let cause = validation.problem ?? fileProblem {
      findings.append(.cannotWork(cause: cause, advice: validation.privilegeAdvice))
    } else if let cause = validation.hiddenArgument {
      findings.append(.mayNotWork(cause: cause))
    }
    if let change = validation.dependenceOnKeepalived(isTracker: script.isTracker) {
      findings.append(.dependsOnKeepalived(change))
    }
    return findings
  }

  private func isUsableByHelpers(_ outcome: ClusterFile.Outcome, on hostAddresses: Set<IPAddress>) async -> Bool {
    guard let configuration = outcome.configuration else { return false }
    // With `vipd --node`, the host need not have an address of the file.
    let own = try? configuration.node(holding: hostAddresses)
    let access = HelperAccess(configuration, on: own.map { [$0] } ?? configuration.nodes)
    guard let problem = await access.unreadableFile() ?? access.untrustedFile else { return true }
    Terminal.report("\(outcome.fileName): \(problem.sentence)")
    return false
  }

  /// Warns if the host's own file has no node for this host, as with an example that was not edited.
  private func warnIfNoNode(of outcome: ClusterFile.Outcome, on hostAddresses: Set<IPAddress>) {
    guard let configuration = outcome.configuration else { return }
    do throws(NodeSearchError) {
      _ = try configuration.node(holding: hostAddresses)
    } catch {
      Terminal.report("warning: \(error)")
    }
  }
}
