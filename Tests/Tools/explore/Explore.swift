import CLinux
import Glibc
import SimulatedScenarios
import Simulator

/// `explore FIRST-LAST`: simulates every seed of a range with all checkers, and prints the progress and the failures.
/// ExplorationTests does the same for a fixed set of seeds. `explore FILE` runs one scenario, and prints the
/// transcript.
@main struct Explore {
  static func main() {
    let words = CommandLine.arguments.dropFirst()
    if let path = words.first, path.hasSuffix(".txt") { run(scenario(in: path)) }
    if words.first == "twice", let seed = words.last.flatMap({ UInt64($0) }) { runTwice(seed) }
    if words.first == "digest", let seeds = words.last.flatMap(range(of:)) { printDigests(of: seeds) }
    guard let range = range(of: words.first ?? "1-20000"), words.count <= 1 else {
      fail("usage: explore [[digest] FIRST-LAST | twice SEED | FILE.txt], for example: explore 1-20000")
    }
    let (failures, verdicts) = explore(range)
    for failure in failures.prefix(reportLimit) { print(report(failure)) }
    let rest = failures.dropFirst(reportLimit)
    if !rest.isEmpty { print("… and \(rest.count) more: \(rest.map { "\($0.seed)" }.joined(separator: ", "))") }
    for (checker, count) in zip(CheckedSimulation.standardCheckers, verdicts) {
      print("\(checker.name) gave \(count) verdicts")
    }
    let rules = Dictionary(grouping: failures, by: \.rule).mapValues(\.count).sorted { $0.key < $1.key }
    let list = rules.map { "\($0.key) \($0.value)" }.joined(separator: ", ")
    print("\(range.count) seeds, \(failures.count) violated an invariant" + (list.isEmpty ? "" : ": \(list)"))
    exit(failures.isEmpty ? 0 : 1)
  }

  /// Only this many failures are printed in full.
  private static let reportLimit = 5
}

private func run(_ scenario: Scenario) -> Never {
  let outcome = scenario.run()
  print(outcome.examination.transcript.text + outcome.violations.joined(separator: "\n"))
  exit(outcome.violations.isEmpty ? 0 : 1)
}

/// `explore twice SEED`: fails unless two runs of the seed are the same, down to the last advertisement.
private func runTwice(_ seed: UInt64) -> Never {
  let first = ScenarioGenerator.scenario(seed: seed).run(detail: .everything).examination.transcript
  let second = ScenarioGenerator.scenario(seed: seed).run(detail: .everything).examination.transcript
  guard first.lines.count > 20 else { fail("the run is too short to show anything") }
  guard first.digest == second.digest else { fail("the two runs differ") }
  exit(0)
}

/// Reads a scenario's file, or exits with an error.
func scenario(in path: String) -> Scenario {
  guard let file = fopen(path, "r") else { fail("\(path): \(String(cString: strerror(errno)))") }
  defer { fclose(file) }
  var text = ""
  while let line = readLine(from: file), line != "----" { text += line + "\n" }
  do {
    return try Scenario(text: text)
  } catch {
    fail("\(path): \(error)")
  }
}

/// The next line without its end; nil at the end of the file.
private func readLine(from file: UnsafeMutablePointer<FILE>) -> String? {
  var buffer: UnsafeMutablePointer<CChar>?
  var capacity = 0
  defer { free(buffer) }
  guard getline(&buffer, &capacity, file) > 0, let buffer else { return nil }
  let line = String(cString: buffer)
  return line.last == "\n" ? String(line.dropLast()) : line
}

private struct Failure: Sendable {
  var seed: UInt64
  var rule: String
}

/// Uses a process for each core, not a thread: without threads, `run` can build with reference counts that are not
/// atomic.
///
/// - Returns: the failures, and the number of verdicts of each standard checker, in their order.
private func explore(_ range: ClosedRange<UInt64>) -> (failures: [Failure], verdicts: [Int]) {
  var ends: [CInt] = [0, 0]
  guard pipe(&ends) == 0, let results = fdopen(ends[0], "r") else { fail("pipe: \(String(cString: strerror(errno)))") }
  let cores = max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))
  for core in 0..<cores where clinux_fork() == 0 {
    close(ends[0])
    for seed in stride(from: range.lowerBound + UInt64(core), through: range.upperBound, by: cores) {
      let run = ScenarioGenerator.scenario(seed: seed).run(detail: .nothing).examination
      let counts = run.checkers.map(\.verdicts.description).joined(separator: ",")
      write("\(seed) \(counts) \(run.violations.first?.rule ?? "")\n", to: ends[1])
    }
    exit(0)
  }
  close(ends[1])
  var failures: [Failure] = []
  var verdicts = CheckedSimulation.standardCheckers.map { _ in 0 }
  var finished = 0
  while let words = readLine(from: results)?.split(separator: " ", maxSplits: 2) {
    finished += 1
    let counts = words[1].split(separator: ",").compactMap { Int($0) }
    verdicts = zip(verdicts, counts).map(+)
    if words.count == 3, let seed = UInt64(words[0]) {
      failures.append(Failure(seed: seed, rule: String(words[2])))
      show("")
      write("seed \(seed): \(words[2])\n")
    }
    if finished % 50 == 0 { show("\(finished) of \(range.count) seeds, \(failures.count) violated an invariant") }
  }
  show("")
  guard finished == range.count else { fail("only \(finished) of \(range.count) seeds ran: a simulation crashed") }
  return (failures.sorted { $0.seed < $1.seed }, verdicts)
}

private func report(_ failure: Failure) -> String {
  let reduced = ScenarioGenerator.scenario(seed: failure.seed).reduced()
  let outcome = reduced.run()
  return """
    seed \(failure.seed): \(outcome.violations.joined(separator: "\n"))
    To repeat: Tests/Tools/explore/run \(failure.seed)
    Reduced, as a file for Tests/Simulation/Scenarios:
    \(reduced.text)
    ----
    \(outcome.examination.transcript.text)

    """
}

/// `4711` or `1-20000`.
private func range(of text: String) -> ClosedRange<UInt64>? {
  let bounds = text.split(separator: "-", omittingEmptySubsequences: false).map { UInt64($0) }
  guard let first = bounds.first ?? nil, let last = bounds.last ?? nil, bounds.count <= 2, first <= last,
    last < Int64.max
  else { return nil }
  return first...last
}

/// Shows progress on a terminal, in a line that is overwritten. Logs do not get it.
func show(_ line: String) {
  guard isatty(STDERR_FILENO) == 1 else { return }
  write("\r\u{1b}[K" + line)
}

func fail(_ words: String) -> Never {
  write(words + "\n")
  exit(2)
}

private func write(_ text: String, to descriptor: CInt = STDERR_FILENO) {
  let bytes = Array(text.utf8)
  _ = Glibc.write(descriptor, bytes, bytes.count)
}
