import NetworkTypes
import SimulatedScenarios
import Simulator
import TestTraits
import Testing

/// Something stands still for less than two intervals, and nothing has failed. That must cost nothing, whatever the
/// priorities are.
@Suite(.secondTier)
struct FalseAlarmTests {
  /// n2 is the holder. n1 is the better standby, and n3 the worse one.
  enum Pause: CaseIterable, Sendable {
    case holderLosesFrames, holderIsLate, holderProcess, holderMachine, holderMachineWithQueue,
      holderIsNotHeard
    case standbyLosesFrames, standbyIsLate, standbyMachine, worseStandbyLosesFrames
    case switchLosesFrames, switchIsLate

    /// The events at its begin and at its end.
    func events(lasting length: Int) -> (begin: [String], end: [String]) {
      switch self {
      case .holderLosesFrames: (["partition n2 | n1 n3 laptop"], ["heal"])
      case .holderIsLate: (["delay n2 \(length)ms"], [])
      case .holderProcess: (["freeze n2"], ["thaw n2"])
      case .holderMachine: (["freeze n2", "partition n2 | n1 n3 laptop"], ["heal", "thaw n2"])
      case .holderMachineWithQueue: (["freeze n2", "delay n2 \(length)ms"], ["thaw n2"])
      case .holderIsNotHeard: (["n1", "n3", "laptop"].map { "cut n2 > \($0)" }, ["heal"])
      case .standbyLosesFrames: (["partition n1 | n2 n3 laptop"], ["heal"])
      case .standbyIsLate: (["delay n1 \(length)ms"], [])
      case .standbyMachine: (["freeze n1", "partition n1 | n2 n3 laptop"], ["heal", "thaw n1"])
      case .worseStandbyLosesFrames: (["partition n3 | n1 n2 laptop"], ["heal"])
      case .switchLosesFrames: (["partition n1 | n2 | n3 | laptop"], ["heal"])
      case .switchIsLate: (["delay switch \(length)ms"], [])
      }
    }
  }

  @Test("At the default interval, no node changes its role, also in a second pause", arguments: Pause.allCases)
  func costsNothing(_ pause: Pause) throws {
    for (phase, length) in [100, 1000, 1900, 1900, 1900, 1900].enumerated() {
      let begin = 10_000 + phase * 237
      let run = try run(pause, at: begin, begin + 3100, lasting: length)
      let comment: Comment = "\(length) ms\n\(run.text)"
      #expect(run.outcome.violations == [], comment)
      #expect(!run.lines(after: begin).contains { $0.contains(/r: (backup|initialize|active|loses)/) }, comment)
      #expect(run.holders == ["n2"], comment)
    }
  }

  private struct Run {
    var outcome: Outcome

    var text: String { outcome.examination.transcript.text }
    var holders: [String] { outcome.examination.model.holders(outcome.examination.model.vrids[0]) }

    func lines(after milliseconds: Int) -> [String] {
      outcome.examination.transcript.lines.filter { line in
        (line.split(separator: " ").first.flatMap(Double.init) ?? 0) * 1000 >= Double(milliseconds)
      }
    }
  }

  private func run(_ pause: Pause, at begins: Int..., lasting length: Int)
    throws -> Run
  {
    let events = pause.events(lasting: length)
    let script = begins.flatMap { begin in
      events.begin.map { "at \(begin)ms: \($0)" } + events.end.map { "at \(begin + length)ms: \($0)" }
    }
    let text = """
      node n1 10.0.0.1
      node n2 10.0.0.2
      node n3 10.0.0.3
      router r vrid 1 addresses 10.0.0.9/24 members n1:250,n2:240,n3:230 preempt false
      client laptop
      at 0s: start n2
      at 5s: start n1 n3
      \(script.joined(separator: "\n"))
      end \((begins.last ?? 0) + length + 5000)ms
      """
    return Run(outcome: try Scenario(text: text).run())
  }
}
