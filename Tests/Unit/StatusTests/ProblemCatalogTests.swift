import FoundationEssentials
import Repository
import Testing

@testable import ProblemTypes
@testable import Status

/// What the kinds of problems mean.
struct ProblemCatalogTests {
  @Test("Each declared kind has an entry and exactly one rank, so that it keeps its meaning on another node")
  func isComplete() throws {
    let path = Repository.root + "/Sources/Core/ProblemTypes/ProblemCatalog.swift"
    let source = try String(contentsOfFile: path, encoding: .utf8)
    let declared = source.matches(of: /static let \w+ = Self\(\s*"(\w+)"/).map { String($0.1) }
    #expect(declared.sorted() == Problem.Kind.catalog.map(\.rawValue).sorted())
  }

  @Test("A kind is only its name in JSON, and has its meaning again after decoding")
  func coding() throws {
    let json = try JSONEncoder().encode([Problem.Kind.splitBrain])
    #expect(String(decoding: json, as: UTF8.self) == #"["split_brain"]"#)
    #expect(try JSONDecoder().decode([Problem.Kind].self, from: json).map(\.isMutual) == [true])
  }

  @Test("A kind of a later version keeps its name, and gets a general headline")
  func unknownKind() {
    let problem = Problem("a_new_kind", node: "web1", "it fails")
    #expect(problem.headline(among: []) == "web1 reports a problem of the kind a_new_kind")
  }
}
