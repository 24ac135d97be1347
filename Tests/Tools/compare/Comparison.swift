import HostTools
import Simulator
import Testbed
import TextOutput

/// Plays each case three times with each contender. The contenders always run at the same time, so they meet the same
/// load.
struct Comparison: Sendable {
  private static let runsPerCase = 3

  let cases: [Case]
  let tuning: Tuning
  /// Decides the phases of the faults.
  let seed: UInt64
  /// How many cases run at the same time.
  let jobs: Int
  /// Gets a file with the daemons' logs for each run.
  let logDirectory: String

  /// The time from an advertisement to the fault, for each run: one at random from each third of a second.
  ///
  /// Each daemon runs its check at its own fixed offset from its advertisements, so fixed phases would favor one of
  /// them.
  static func phases(of subject: Case, seed: UInt64) -> [Duration] {
    // A case has the same phases when it is played alone.
    var random = SplitMix64(seed: subject.name.utf8.reduce(seed) { $0 &* 31 &+ UInt64($1) })
    let width = 1000 / runsPerCase
    return (0..<runsPerCase).map { .milliseconds($0 * width + random.below(width)) }
  }

  /// All cases have their first run before any has its second, so that a busy moment cannot decide a verdict.
  func play() async throws -> [CaseResult] {
    let progress = Progress(total: cases.count * Self.runsPerCase)
    defer { progress.end() }
    progress.say("playing each case three times, with vipd and with keepalived")
    let slots = Slots(count: jobs)

    return try await withThrowingTaskGroup(of: (Case, Result<Round, TestbedError>).self) { group in
      for run in 0..<Self.runsPerCase {
        // Cases with check scripts need the most CPU time, and are neighbors in the list.
        for subject in cases.shuffled() {
          let phase = Self.phases(of: subject, seed: seed)[run]
          group.addTask {
            let round = try await slots.withSlot { try await playRound(subject, phase: phase) }
            progress.advance(by: 1)
            progress.say(subject.name)
            return (subject, round)
          }
          // Building a cluster takes much more CPU time than running it, so they do not all begin together.
          try await Task.sleep(for: .seconds(1))
        }
      }

      var runs: [Case: [Round]] = [:]
      var errors: [Case: [String]] = [:]
      for try await (subject, round) in group {
        switch round {
        case .success(let round): runs[subject, default: []].append(round)
        case .failure(let error): errors[subject, default: []].append(error.description)
        }
      }
      return cases.map { subject in
        CaseResult(name: subject.name, runs: runs[subject] ?? [], errors: errors[subject] ?? [])
      }
    }
  }

  private func playRound(_ subject: Case, phase: Duration) async throws -> Result<Round, TestbedError> {
    try Task.checkCancellation()
    do {
      let hasWeightedRun = tuning == .expert && subject.setup.allowsWeight
      async let vipd = play(subject, with: .vipd, phase: phase)
      async let keepalived = play(subject, with: .keepalived, phase: phase)
      async let weighted = hasWeightedRun ? play(subject, with: .weightedKeepalived, phase: phase) : nil
      return .success(try await Round(vipd: vipd, keepalived: keepalived, weightedKeepalived: weighted))
    } catch let error as TestbedError {
      return .failure(error)
    }
  }

  private func play(_ subject: Case, with contender: Contender, phase: Duration) async throws -> Outcome {
    let run = Run(subject: subject, contender: contender, phase: phase, tuning: tuning)
    let directory = "\(logDirectory)/\(subject.name)"
    try Files.makeDirectory(directory)
    return try await run.play { log in
      do {
        try Files.write(log, to: "\(directory)/\(contender.rawValue)-\(phase.written).log")
      } catch {
        Terminal.report("\(error)")
      }
    }
  }
}
