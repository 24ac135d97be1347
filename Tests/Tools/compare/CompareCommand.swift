import ArgumentParser
import FoundationEssentials
import Glibc
import HostTools
import Repository
import Testbed
import TextOutput

/// `compare`: judges vipd by what clients see, beside keepalived.
///
/// Cases/ has what can be played, Harness/ plays it, and Report/ judges it.
@main struct CompareCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "Tests/Tools/compare/run",
    abstract: "Injects the same faults into vipd and keepalived, and counts what clients lose.",
    discussion: """
      Without names and without --seed, it runs the fixed set in about 20 minutes, and writes the results into \
      \(BenchmarksPage.path). That page also explains the method. The daemons' logs are in .build/comparison.

      Exit status: 1 if vipd is worse in a case that is not in \(AcceptedLosses.path); otherwise 2 if a case could \
      not be run.

      \(Legend.text)
      """)

  private static let outputDirectory = "\(Repository.root)/.build/comparison"

  @Argument(help: "Cases to run, for example host-pause/holder/2s/plain.")
  var names: [String] = []

  @Option(help: "Draw the faults' phases, and without names also the cases. The same seed gives the same draw.")
  var seed: UInt64?

  @Option(help: "How many cases --seed draws.")
  var count = 40

  @Option(help: "How many cases run at the same time.")
  var jobs = 12

  @Flag(help: "Leave keepalived's timers and options at their defaults, and do not tune it.")
  var keepalivedDefaults = false

  @Flag(help: "Print the names of the cases without running them.")
  var list = false

  @Option(help: ArgumentHelp("Evaluate an earlier results.json instead of running cases.", valueName: "file"))
  var results: String?

  @Flag(help: "Print each run as JSON, in place of the table.")
  var json = false

  func validate() throws {
    let selectsCases = !names.isEmpty || seed != nil
    if results != nil, selectsCases { throw ValidationError("--results takes neither names nor --seed.") }
    guard (1...1000).contains(count) else { throw ValidationError("--count must be from 1 to 1000.") }
    guard (1...32).contains(jobs) else { throw ValidationError("--jobs must be from 1 to 32.") }
  }

  func run() async throws {
    let status: Int32
    do {
      status = try await compare()
    } catch is CancellationError {
      status = 128 + SIGINT
    } catch {
      Terminal.report("\(error)")
      status = 2
    }
    throw ExitCode(status)
  }

  private func compare() async throws -> Int32 {
    let cases = try selectedCases()
    if list {
      for subject in cases { Terminal.write(subject.name + "\n") }
      return 0
    }

    let accepted = try AcceptedLosses.committed()
    let measured = if let results { try Results(file: results) } else { try await measure(cases) }
    let report = Report(results: measured, accepted: accepted)
    Terminal.write(json ? try JSON.document(measured) : report.text(style: TextStyle(isColored: Terminal.wantsColors)))

    let isFixedSet = try measured.cases.map(\.name) == Case.fixedSet().map(\.name)
    if isFixedSet, measured.tuning == .expert, report.cases(.unknown).isEmpty {
      try BenchmarksPage(report: report).write()
      Terminal.writeToStandardError("Wrote the table and the chart of \(BenchmarksPage.path).")
    }
    return report.exitStatus
  }

  private func selectedCases() throws -> [Case] {
    if let seed, names.isEmpty { return Case.drawn(count: count, seed: seed) }
    return names.isEmpty ? try Case.fixedSet() : try names.map(Case.init(name:)).uniqued
  }

  private func measure(_ cases: [Case]) async throws -> Results {
    Descriptors.raiseLimit()
    let tuning: Tuning = keepalivedDefaults ? .defaults : .expert
    let comparison = Comparison(
      cases: cases, tuning: tuning, seed: seed ?? 0, jobs: jobs, logDirectory: Self.outputDirectory)
    let results = Results(
      vipdVersion: try Programs.version(of: Programs.beside("vipd")),
      keepalivedVersion: try Programs.version(of: Setup.keepalivedPath), tuning: tuning,
      cases: try await Interruption.cancelling { try await comparison.play() })
    try Files.write(results.jsonWithOneCasePerLine(), to: "\(Self.outputDirectory)/results.json")
    Terminal.writeToStandardError("results.json and the daemons' logs are in \(Self.outputDirectory).")
    return results
  }
}

extension Results {
  init(file path: String) throws {
    guard let text = SmallFile.text(path) else { throw InputError("cannot read \(path)") }
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    do {
      self = try decoder.decode(Results.self, from: Data(text.utf8))
    } catch {
      throw InputError("\(path) is not a results.json of this program")
    }
  }
}
