import FoundationEssentials
import Repository
import SimulatedScenarios
import Simulator
import Testing

/// The named scenarios. Each file in Scenarios/ has a cluster, events, and expectations. The transcript of the run
/// follows after a line of dashes, and must be reproduced byte for byte.
///
/// After an intended change, record the transcripts again and read the diff:
///   RECORD=1 Tests/run ScenarioTests
struct ScenarioTests {
  @Test("A scenario meets its expectations, and reproduces its transcript", arguments: try ScenarioFile.all())
  func scenario(_ file: ScenarioFile) throws {
    let scenario = try Scenario(text: file.script)
    let outcome = scenario.run()
    let transcript = outcome.examination.transcript.text
    #expect(outcome.violations.isEmpty, "\(outcome.violations.joined(separator: "\n"))\n\(transcript)")
    if Repository.isRecording {
      try file.record(transcript)
    } else {
      #expect(transcript == file.transcript)
    }
  }

  /// A scenario that is written as text is read back unchanged.
  @Test(arguments: try ScenarioFile.all())
  func text(_ file: ScenarioFile) throws {
    let scenario = try Scenario(text: file.script)
    #expect(try Scenario(text: scenario.text) == scenario)
  }

  @Test func directoryIsFound() throws {
    #expect(try ScenarioFile.all().map(\.name).contains("first-election.txt"))
  }
}

struct ScenarioFile: Sendable, CustomTestStringConvertible {
  var name: String
  var script: String
  var transcript: String

  private static let divider = "\n----\n"
  private static let directory = (#filePath.split(separator: "/").dropLast() + ["Scenarios"]).joined(separator: "/")

  var testDescription: String { name }

  static func all() throws -> [ScenarioFile] {
    let names = try FileManager.default.contentsOfDirectory(atPath: "/" + directory)
    return try names.filter { $0.hasSuffix(".txt") }.sorted().map { name in
      let text = try String(contentsOfFile: "/\(directory)/\(name)", encoding: .utf8)
      let parts = text.split(separator: divider, maxSplits: 1)
      return ScenarioFile(
        name: name, script: String(parts[0]), transcript: parts.count > 1 ? String(parts[1]) : "")
    }
  }

  func record(_ transcript: String) throws {
    try Data("\(script)\(Self.divider)\(transcript)".utf8)
      .write(to: URL(filePath: "/\(Self.directory)/\(name)"), options: .atomic)
  }
}
