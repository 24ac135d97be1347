// Plays each case three times with each contender. The contenders always run at the same time, so they meet the same load.

import HostTools
import Testbed
import TextOutput

struct Comparison: Sendable {
  /// One for each run. They are spread evenly over an advertisement interval of 300 ms. At 1 s, they keep away from its
  /// end, where a fault of 2 s would cause a failover only if its repair is a little late.
  static let phases: [Duration] = [.milliseconds(250), .milliseconds(450), .milliseconds(650)]

  let cases: [Case]
  let tuning: Tuning
  /// How many cases run at the same time.
  let jobs: Int
  /// Gets a file with the daemons' logs for each run.
  let logDirectory: String

  /// All cases have their first run before any has its second, so that a busy moment cannot decide a verdict.
  func play() async throws -> [CaseResult] {
    let progress = Progress(total: cases.count * Self.phases.count)
    defer { progress.end() }
    progress.say("playing each case three times, with vipd and with keepalived")
    let slots = Slots(count: jobs)

    return try await withThrowingTaskGroup(of: (Case, Result<Round, TestbedError>).self) { group in
      for phase in Self.phases {
        // Cases with check scripts need the most CPU time, and are neighbors in the list.
        for subject in cases.shuffled() {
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
