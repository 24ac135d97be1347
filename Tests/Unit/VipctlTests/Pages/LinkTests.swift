import FoundationEssentials
import Repository
import Testing

/// The links and pictures of all Markdown files, as a code hosting site resolves them.
@Suite struct LinkTests {
  private static let documentation = "Packaging/Documentation"

  /// Paths from the root of the repository.
  private static func files(in directory: String) throws -> [String] {
    try FileManager.default.subpathsOfDirectory(atPath: "\(Repository.root)/\(directory)").sorted()
      .map { name in "\(directory)/\(name)" }
  }

  private static func pages() throws -> [String] {
    try (["./README.md"] + files(in: ".github") + files(in: documentation)).filter { $0.hasSuffix(".md") }
  }

  private func text(of page: String) throws -> String {
    try String(contentsOfFile: "\(Repository.root)/\(page)", encoding: .utf8)
  }

  /// What the page links to, except other sites.
  private func targets(of page: String) throws -> [Substring] {
    try text(of: page).matches(of: /(?:\]\(|src=")([^)"\s]+)/).map(\.output.1).filter { !$0.hasPrefix("https://") }
  }

  @Test("Each link leads to a file, and to the section that it names", arguments: try pages())
  func links(of page: String) throws {
    let directory = page.split(separator: "/").dropLast().joined(separator: "/")
    for target in try targets(of: page) {
      let parts = target.split(separator: "#", omittingEmptySubsequences: false)
      let file = parts[0].isEmpty ? page : "\(directory)/\(parts[0])"
      #expect(FileManager.default.fileExists(atPath: "\(Repository.root)/\(file)"), "\(target)")
      if parts.count > 1 { #expect(try anchors(of: file).contains(String(parts[1])), "\(target)") }
    }
  }

  /// `## 1. Open the firewall` has the anchor `1-open-the-firewall`.
  private func anchors(of page: String) throws -> [String] {
    try text(of: page).split(separator: "\n").filter { $0.hasPrefix("#") }.map { heading in
      let words = heading.lowercased().filter { $0.isLetter || $0.isNumber || " -_".contains($0) }
      return words.split(separator: " ").joined(separator: "-")
    }
  }

  @Test("The README lists each page")
  func pagesAreListed() throws {
    let listed = try targets(of: "./README.md").map(String.init)
    for file in try Self.files(in: Self.documentation) where file.hasSuffix(".md") {
      #expect(listed.contains(file), "\(file)")
    }
  }

  @Test("Help texts and messages name a page by its path in the package")
  func pagesInMessages() throws {
    let sources = try Self.files(in: "Sources").filter { $0.hasSuffix(".swift") }
    let lines = try sources.flatMap { try text(of: $0).split(separator: "\n") }
    let code = lines.filter { $0.contains(".md") && !$0.drop(while: \.isWhitespace).hasPrefix("//") }
    let named = code.flatMap { $0.matches(of: #/[\w/]+\.md\b/#) }.map { String($0.output) }
    let installed = try Self.pages().map {
      $0.replacing(#/^(\.|Packaging/Documentation)//#, with: "/usr/share/doc/vipd/")
    }
    #expect(!named.isEmpty)
    #expect(named.filter { !installed.contains($0) } == [])
  }

  @Test("Each picture is on a page")
  func picturesAreShown() throws {
    let shown = try Self.pages().flatMap(targets)
    for picture in try Self.files(in: "\(Self.documentation)/pictures") {
      #expect(shown.contains { target in picture.hasSuffix(target.trimmingPrefix("../")) }, "\(picture)")
    }
  }
}
