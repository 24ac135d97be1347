import ArgumentParser
import Configuration
import ConfigurationFiles
import Doctor
import HealthChecks
import HostTools

/// vipctl check: reports the errors in a cluster file, and summarizes what it does. Needs neither privileges nor a
/// running vipd.
struct CheckCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "check",
    abstract: "Check cluster files, and summarize what they do.",
    discussion: """
      For every file, prints errors as file:line:column, and warns about valid settings that are probably mistakes. \
      It runs no health check, and needs no running vipd. \
      It rejects a node whose address is only on lo or a dummy interface, although vipd would wait for that to change.

      For the installed file, \(ClusterFile.standardPath), it also examines this host. It is an error if vipd or a helper could not use \
      that file, the cluster key, a signing key's file, or the directory of `control.socket` after a restart. It warns if this host is not exactly one node, if an `interface` is missing, \
      or if a check's host name resolves to the virtual address.

      Only root can test permissions. The tests follow the files of vipd's unit, so run `systemctl daemon-reload` after an edit. They skip \
      credentials with encryption or a specifier, and files that a drop-in may provide, as with BindPaths.

      Exit codes: 0 all files are valid; 1 at least one is not; 64 usage error.
      """)

  @Argument(
    help: ArgumentHelp(
      "The cluster files; - is standard input. Default: \(ClusterFile.standardPath).", valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var files: [String] = []

  @Flag(help: "Print a JSON object for each readable file.")
  var json = false

  @Flag(help: "Treat warnings as errors.")
  var strict = false

  @OptionGroup var color: ColorOptions

  func run() async throws {
    var allAreValid = true
    let interfaces = HostInterface.all()
    let hostAddresses = Set(interfaces.flatMap(\.addresses).map(\.ip))
    let paths = files.isEmpty ? [ClusterFile.standardPath] : files
    let budget = ExaminationBudget()
    for (index, file) in paths.enumerated() {
      let programs = ProgramChecks(hostAddresses: hostAddresses) { script in
        budget.run(on: script.command) { Self.examine(script) } ?? [.notExamined(cause: ExaminationBudget.causeOfSkip)]
      }
      do throws(UnreadableFile) {
        var outcome = try ClusterFile.load(path: file, localOnly: interfaces.localOnlyAddresses, programs: programs)
        if let configuration = outcome.configuration, Self.isInstalled(file) {
          for finding in await StartFindings.all(for: configuration, on: interfaces) { outcome.add(finding) }
        }
        let report = CheckReport(outcome)
        let separator = index > 0 && !json ? "\n" : ""
        Terminal.write(separator + (json ? report.json() : report.text(color.style)))
        if report.exitCode(strict: strict) != 0 { allAreValid = false }
      } catch {
        Terminal.report(error.description)
        allAreValid = false
      }
    }
    if !allAreValid { throw ExitCode.failure }
  }

  private static func isInstalled(_ file: String) -> Bool {
    file.resolvingLinks == ClusterFile.standardPath.resolvingLinks
  }

  private static func examine(_ script: ClusterConfiguration.Script) -> [ProgramChecks.Finding] {
    let validation = ScriptValidation(script.command, user: script.user)
    var findings: [ProgramChecks.Finding] = []
    if let cause = validation.problem {
      findings.append(.cannotWork(cause: cause, advice: validation.privilegeAdvice))
    } else if let cause = validation.unreachableFile {
      findings.append(.mayNotWork(cause: cause))
    }
    if let change = validation.dependenceOnKeepalived(isTracker: script.isTracker) {
      findings.append(.dependsOnKeepalived(change))
    }
    return findings
  }
}
