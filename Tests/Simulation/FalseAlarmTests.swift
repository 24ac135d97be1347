// Something stands still for less than 3 s, and nothing has failed. That must cost nothing, whatever the priorities are.

import NetworkTypes
import SimulatedScenarios
import Simulator
import Testing

struct FalseAlarmTests {
  /// n2 is the holder. n1 is the better standby, and n3 the worse one.
  enum Pause: CaseIterable, Sendable {
    case holderLosesFrames, holderIsLate, holderProcess, holderMachine, holderMachineWithQueue, holderLink,
      holderIsNotHeard
    case standbyLosesFrames, standbyIsLate, standbyMachine, worseStandbyLosesFrames
    case switchLosesFrames, switchIsLate, allLinks

    /// The events at its begin and at its end.
    func events(lasting length: Int) -> (begin: [String], end: [String]) {
      switch self {
      case .holderLosesFrames: (["partition n2 | n1 n3 laptop"], ["heal"])
      case .holderIsLate: (["delay n2 \(length)ms"], [])
      case .holderProcess: (["freeze n2"], ["thaw n2"])
      case .holderMachine: (["freeze n2", "partition n2 | n1 n3 laptop"], ["heal", "thaw n2"])
      case .holderMachineWithQueue: (["freeze n2", "delay n2 \(length)ms"], ["thaw n2"])
      case .holderLink: (["link n2 down"], ["link n2 up"])
      case .holderIsNotHeard: (["n1", "n3", "laptop"].map { "cut n2 > \($0)" }, ["heal"])
      case .standbyLosesFrames: (["partition n1 | n2 n3 laptop"], ["heal"])
      case .standbyIsLate: (["delay n1 \(length)ms"], [])
      case .standbyMachine: (["freeze n1", "partition n1 | n2 n3 laptop"], ["heal", "thaw n1"])
      case .worseStandbyLosesFrames: (["partition n3 | n1 n2 laptop"], ["heal"])
      case .switchLosesFrames: (["partition n1 | n2 | n3 | laptop"], ["heal"])
      case .switchIsLate: (["delay switch \(length)ms"], [])
      case .allLinks: (["n1", "n2", "n3"].map { "link \($0) down" }, ["n1", "n3", "n2"].map { "link \($0) up" })
      }
    }
  }

  @Test(
    "The holder keeps the address, no program runs for a takeover, and the history has no move",
    arguments: Pause.allCases, [30, 300])
  func costsNothing(_ pause: Pause, interval: Int) throws {
    for (phase, length) in [100, 500, 1000, 1400, 2000, 2500, 2500, 2500].enumerated() {
      let begin = 6000 + phase * 137
      let run = try run(pause, at: begin, lasting: length, options: "interval \(interval)ms preempt false")
      let comment: Comment = "\(length) ms\n\(run.text)"
      let lines = run.lines(after: begin)
      #expect(run.outcome.complaints == [], comment)
      #expect(!lines.contains { $0.contains(/n2 +r: (backup|initialize|active)/) }, comment)
      #expect(!lines.contains { $0.contains("runs its programs") || $0.contains("→") }, comment)
      #expect(
        run.holders == ["n2"] && run.outcome.examination.picture.neighbors["laptop"]?.values.first == "n2", comment)
    }
  }

  @Test(
    "The history says who was silent, and for how long",
    arguments: [
      (Pause.holderMachine, "n2 was silent for 1.4 s; n1 served meanwhile"),
      (.standbyLosesFrames, "n1 heard no other node for 1.4 s; n2 kept the address"),
    ])
  func history(_ pause: Pause, entry: String) throws {
    let run = try run(pause, at: 6000, lasting: 1400, options: "interval 100ms preempt false")
    #expect(
      run.lines(after: 6000).filter { $0.contains("records") }.map { $0.hasSuffix(entry) } == [true], "\(run.text)")
  }

  @Test(
    "After the provisional time, the takeover is final",
    arguments: [("3s", 3500, "n1"), ("5s", 4500, "n2"), ("0s", 1400, "n1")])
  func limit(_ time: String, length: Int, holder: String) throws {
    let run = try run(
      .holderMachine, at: 6000, lasting: length, options: "interval 300ms preempt false provisional_for \(time)")
    #expect(run.outcome.complaints == [] && run.holders == [holder], "\(run.text)")
    #expect(run.text.contains("records n2 → n1") == (holder == "n1"), "\(run.text)")
    #expect(run.text.contains(/n1 +holds back resets for [0-9]{7}/) == (time != "0s"), "\(run.text)")
  }

  @Test("A second pause right after the first one costs nothing either", arguments: Pause.allCases)
  func twice(_ pause: Pause) throws {
    for gap in [350, 700] {
      let run = try run(pause, at: 6000, 7700 + gap, lasting: 1700, options: "interval 300ms preempt false")
      #expect(!run.lines(after: 6000).contains { $0.contains("runs its programs") || $0.contains("→") }, "\(run.text)")
      #expect(run.holders == ["n2"], "\(run.text)")
    }
  }

  @Test(
    "If the provisional holder leaves, its successor waits for the old holder too",
    arguments: ["stop n1", "drain n1", "drain n1 forced"])
  func standInLeaves(_ event: String) throws {
    let run = try run(
      .holderMachine, at: 6000, lasting: 2200, options: "interval 300ms preempt false", and: "at 7200ms: \(event)")
    let lines = run.lines(after: 6000)
    #expect(lines.contains { $0.contains(/\b7\.2\d+ +n3 +r: active/) }, "\(run.text)")
    #expect(!lines.contains { $0.contains("programs for active") || $0.contains("→") }, "\(run.text)")
    #expect(run.outcome.complaints == [] && run.holders == ["n2"], "\(run.text)")
  }

  private struct Run {
    var outcome: Outcome

    var text: String { outcome.examination.transcript.text }
    var holders: [String] { outcome.examination.picture.holders(outcome.examination.picture.vrids[0]) }

    func lines(after milliseconds: Int) -> [String] {
      outcome.examination.transcript.lines.filter { line in
        (line.split(separator: " ").first.flatMap(Double.init) ?? 0) * 1000 >= Double(milliseconds)
      }
    }
  }

  private func run(_ pause: Pause, at begins: Int..., lasting length: Int, options: String, and more: String = "")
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
      router r vrid 1 addresses 10.0.0.9/24 members n1:250,n2:240,n3:230 \(options)
      client laptop
      at 0s: start n2
      at 2s: start n1 n3
      \(script.joined(separator: "\n"))
      \(more)
      end \((begins.last ?? 0) + length + 5000)ms
      """
    return Run(outcome: try Scenario(text: text).run())
  }
}
