import FoundationEssentials
import Glibc
import Repository

/// The cases in which vipd is worse than keepalived, as we know. `accepted-losses.txt` lists them, and explains its
/// format.
struct AcceptedLosses: Sendable {
  static let path = "Tests/Tools/compare/accepted-losses.txt"

  struct Entry: Sendable {
    /// Names of cases, with the shell's wildcards.
    var patterns: [String] = []
    var reason = ""

    func matches(_ name: String) -> Bool { patterns.contains { fnmatch($0, name, 0) == 0 } }
  }

  let entries: [Entry]

  static func committed() throws -> AcceptedLosses {
    try AcceptedLosses(text: String(contentsOfFile: "\(Repository.root)/\(path)", encoding: .utf8))
  }

  init(text: String) throws {
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).filter { !$0.hasPrefix("#") }
    entries = try lines.split(whereSeparator: \.isEmpty).map { paragraph in
      let patterns = paragraph.filter { !$0.hasPrefix(" ") }.map(String.init)
      let words = paragraph.filter { $0.hasPrefix(" ") }.flatMap { $0.split(separator: " ") }
      guard !patterns.isEmpty, !words.isEmpty else {
        throw InputError("\(Self.path): '\(paragraph.first ?? "")': an entry needs names, and an indented reason")
      }
      return Entry(patterns: patterns, reason: words.joined(separator: " "))
    }
  }

  func contains(_ name: String) -> Bool { entries.contains { $0.matches(name) } }
}
