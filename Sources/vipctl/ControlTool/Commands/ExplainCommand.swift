import ArgumentParser
import Configuration
import ControlAPI
import HostTools
import TextOutput

/// vipctl explain: describes the keys of the cluster file.
struct ExplainCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "explain",
    abstract: "Show what a key of the cluster file means.",
    discussion: """
      A key is named by its path: `virtual_routers.lease`, `trackers.http.body`.
      """)

  @Argument(help: ArgumentHelp("The key's path. Default: all keys.", valueName: "path"))
  var path: String?

  @Option(
    help: ArgumentHelp(
      "Print the whole reference.", valueName: "format"))
  var document: Document?

  enum Document: String, ExpressibleByArgument, CaseIterable, Sendable {
    case markdown
    case man
  }

  @Option(help: ArgumentHelp("The date on the manual page.", visibility: .hidden))
  var date = "$Mdocdate$"

  @OptionGroup var color: ColorOptions

  func run() throws {
    let reference = ClusterFileReference()
    switch document {
    case .markdown?: Terminal.write(reference.markdown)
    case .man?: Terminal.write(reference.manual(date: date, version: vipdVersion))
    case nil: Terminal.write(try explanation(from: reference))
    }
  }

  /// The pages of the keys that match `path`, or of all keys.
  private func explanation(from reference: ClusterFileReference) throws -> String {
    guard let path else { return reference.sections.map { page($0) }.joined(separator: "\n") }
    // The end of the path is enough: `lease`.
    let paths = reference.paths(of: path)
    guard !paths.isEmpty else {
      let hint = reference.nearest(to: path).map { " (did you mean \($0)?)" } ?? " (vipctl explain lists them)"
      throw CommandFailure("the cluster file has no key \(path)\(hint)")
    }
    let pages = paths.map { path in
      // First the key itself, then the keys below it.
      var parts: [String] = []
      if let key = reference.key(at: path) { parts.append(page(key, path)) }
      if let section = reference.section(at: path) { parts.append(page(section)) }
      return parts.joined(separator: "\n")
    }
    return pages.joined(separator: "\n")
  }

  private func page(_ key: ClusterFileReference.Key, _ path: String) -> String {
    let words = plain(key.meaning).wrapped(to: Terminal.outputWidth - 2).map { "  \($0)\n" }.joined()
    return color.style(path, .bold) + "\n" + words + "  " + color.style("for example: ", .dim) + key.example + "\n"
  }

  private func page(_ section: ClusterFileReference.Section) -> String {
    let title = section.path.isEmpty ? section.title : "\(section.title): \(section.path)"
    var table = TextTable()
    for key in section.keys { table.addRow(.init("  \(key.name)"), .init(plain(key.meaning))) }
    return color.style(title, .bold) + "\n" + table.rendered(width: Terminal.outputWidth, style: color.style)
  }

  /// The text without Markdown's back-quotes.
  private func plain(_ text: String) -> String { text.filter { $0 != "`" } }
}
