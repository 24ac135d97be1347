// Plays each case three times with each daemon. The two daemons always run at the same time, so they meet the same load.

import HostTools
import Testbed
import TextOutput

struct Comparison: Sendable {
  /// One for each run. They are spread evenly over an advertisement interval of 300 ms. At 1 s, they keep away from its
  /// end, where a fault of 2 s would cause a failover only if its repair is a little late.
  static let phases: [Duration] = [.milliseconds(250), .milliseconds(450), .milliseconds(650)]

  let cases: [Case]
  /// How many pairs of clusters run at the same time.
  let jobs: Int
  /// Gets a file with the daemons' logs for each run.
  let logDirectory: String

  /// All cases have their first run before any has its second, so that a busy moment cannot decide a verdict.
  func play() async throws -> [CaseResult] {
    let progress = Progress(total: cases.count * Self.phases.count)
    defer { progress.end() }
    progress.say("playing each case three times, with vipd and with keepalived")
    let slots = Slots(count: jobs)

    return try await withThrowingTaskGroup(of: (Case, Result<RunPair, TestbedError>).self) { group in
      for phase in Self.phases {
        for subject in cases {
          group.addTask {
            let pair = try await slots.withSlot { try await playPair(subject, phase: phase) }
            progress.advance(by: 1)
            progress.say(subject.name)
            return (subject, pair)
          }
          // Building a cluster takes much more CPU time than running it, so they do not all begin together.
          try await Task.sleep(for: .seconds(1))
        }
      }

      var runs: [Case: [RunPair]] = [:]
      var errors: [Case: [String]] = [:]
      for try await (subject, pair) in group {
        switch pair {
        case .success(let pair): runs[subject, default: []].append(pair)
        case .failure(let error): errors[subject, default: []].append(error.description)
        }
      }
      return cases.map { subject in
        CaseResult(name: subject.name, runs: runs[subject] ?? [], errors: errors[subject] ?? [])
      }
    }
  }

  private func playPair(_ subject: Case, phase: Duration) async throws -> Result<RunPair, TestbedError> {
    try Task.checkCancellation()
    do {
      async let vipd = play(Run(subject: subject, contender: .vipd, phase: phase))
      async let keepalived = play(Run(subject: subject, contender: .keepalived, phase: phase))
      return .success(try await RunPair(vipd: vipd, keepalived: keepalived))
    } catch let error as TestbedError {
      return .failure(error)
    }
  }

  private func play(_ run: Run) async throws -> Outcome {
    let directory = "\(logDirectory)/\(run.subject.name)"
    try Files.makeDirectory(directory)
    return try await run.play { log in
      do {
        try Files.write(log, to: "\(directory)/\(run.contender)-\(run.phase.written).log")
      } catch {
        Terminal.report("\(error)")
      }
    }
  }
}
