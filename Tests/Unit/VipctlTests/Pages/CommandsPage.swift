/// Commands.md: each command's `--help`, without what it repeats.
struct CommandsPage {
  private struct Command {
    var title: String
    /// The description and the arguments.
    var paragraphs: [String] = []
    /// The lines of each option.
    var options: [String] = []
  }

  /// An option that this many commands have is described only once.
  private static let minSharingCommands = 4

  private var commands: [Command] = []

  mutating func add(_ title: String, help: String) {
    var command = Command(title: title)
    for part in help.split(separator: "\n\n") {
      let paragraph = String(part)
      // Each subcommand has a section of its own.
      let isAboutSubcommands = paragraph.contains("SUBCOMMANDS:") || paragraph.contains("<subcommand>")
      if paragraph.hasPrefix("OPTIONS:") {
        command.options = Self.options(in: paragraph)
      } else if paragraph.hasPrefix("USAGE:") {
        // Only the arguments and the required options say more than the list of options.
        let end = paragraph.firstRange(of: " [--")?.lowerBound ?? paragraph.endIndex
        let usage = String(paragraph[..<end])
        if usage != "USAGE: \(title)" { command.paragraphs.append(usage) }
      } else if !isAboutSubcommands {
        command.paragraphs.append(paragraph.replacing("OVERVIEW: ", with: ""))
      }
    }
    commands.append(command)
  }

  var markdown: String {
    var page =
      "# Commands\n\nThis page is generated from each command's `--help`. All commands also have `--version`.\n"
    let links: [String] = commands.map { "[`\($0.title)`](#\($0.title.replacing(" ", with: "-")))" }
    page += "\n\(links.joined(separator: ", "))\n"
    var sharedOptions: [String] = []
    for command in commands {
      let own = command.options.filter { !isShared($0) }
      let shared = command.options.filter { isShared($0) }
      var paragraphs = command.paragraphs
      if !own.isEmpty { paragraphs.append("OPTIONS:\n" + own.joined(separator: "\n")) }
      page += Self.section(command.title, text: paragraphs.joined(separator: "\n\n"))
      if !shared.isEmpty {
        let names = shared.map { "`\(Self.name(of: $0))`" }.joined(separator: ", ")
        page += "\n[Shared options](#shared-options): \(names).\n"
      }
      for option in shared where !sharedOptions.contains(option) { sharedOptions.append(option) }
    }
    return page + Self.section("Shared options", text: sharedOptions.joined(separator: "\n"))
  }

  private func isShared(_ option: String) -> Bool {
    commands.filter { $0.options.contains(option) }.count >= Self.minSharingCommands
  }

  private static func options(in paragraph: String) -> [String] {
    var options: [String] = []
    for line in paragraph.split(separator: "\n").dropFirst() {
      if line.hasPrefix("  -") {
        options.append(String(line))
      } else {
        options[options.count - 1] += "\n\(line)"
      }
    }
    return options.filter { !$0.hasPrefix("  --version") && !$0.hasPrefix("  -h, --help") }
  }

  private static func name(of option: String) -> String {
    String(option.dropFirst(2).prefix { $0 != " " })
  }

  private static func section(_ title: String, text: String) -> String {
    "\n## \(title)\n\n```text\n\(text)\n```\n"
  }
}
