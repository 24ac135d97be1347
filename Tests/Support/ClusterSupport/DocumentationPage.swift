import FoundationEssentials
import Repository
import Testing

/// A page of the documentation: the commands in its console blocks, with their expected output.
struct DocumentationPage: Sendable, CustomTestStringConvertible {
  struct Command: Sendable {
    var line: Int
    /// As in the prompt. `each` stands for all nodes.
    var host: String
    var text: String
    /// The expected lines. If the page shows none, any output is right.
    var output: [String]
    /// What the page expects the reader to have, from the last comment such as `<!-- environment: swarm -->`.
    var environment: String?

    /// Whether the command changes nothing, or waits for Docker to finish something, so that it can be repeated until the output matches.
    var isRepeatable: Bool {
      let questions = ["status", "check", "doctor", "history", "explain", "probe"].map { name in
        "vipctl \(name)"
      }
      return (questions + ["curl ", "dig ", "docker volume rm"]).contains(where: text.hasPrefix)
    }

    /// Whether the next line of the page belongs to the command.
    fileprivate var continues: Bool { text.hasSuffix("\\") || text.contains("<<'END'") && !text.hasSuffix("\nEND") }
  }

  var name: String
  var text: String
  var commands: [Command] = []

  var testDescription: String { name }

  static let directory = Repository.root + "/Packaging/Documentation"

  static func all() throws -> [DocumentationPage] {
    let paths = try FileManager.default.subpathsOfDirectory(atPath: directory).filter { $0.hasSuffix(".md") }.sorted()
    return try (paths + ["../../README.md"]).map { path in
      let name = String(path.drop { $0 != "/" }.dropFirst())
      let text = try String(contentsOfFile: "\(directory)/\(path)", encoding: .utf8)
      return DocumentationPage(name: name.isEmpty ? path : name, text: text)
    }
  }

  init(name: String, text: String) {
    self.name = name
    self.text = text
    var environment: String?
    var isConsole = false
    for (index, line) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
      if line.hasPrefix("```") {
        isConsole = line == "```console"
      } else if isConsole {
        read(String(line), index + 1, in: environment)
      } else if let comment = line.firstMatch(of: /<!-- environment: (\w+) -->/) {
        environment = String(comment.output.1)
      }
    }
  }

  private mutating func read(_ line: String, _ number: Int, in environment: String?) {
    let last = commands.count - 1
    if commands.last?.continues == true {
      commands[last].text += "\n" + line
    } else if let prompt = line.prefixMatch(of: #/([a-z]+\d?)[$#] /#) {
      let text = String(line[prompt.range.upperBound...])
      commands.append(
        Command(line: number, host: String(prompt.output.1), text: text, output: [], environment: environment))
    } else {
      commands[last].output.append(line)
    }
  }
}

extension DocumentationPage.Command {
  /// Whether the output has the words of the page. Only what differs between two runs may differ.
  func isAnswered(by actual: String) -> Bool {
    guard !output.isEmpty else { return true }
    let (seen, expected) = (Self.words(actual), Self.words(output.joined(separator: "\n")))
    // Docker handles the services of a stack in any order.
    return text.hasPrefix("docker stack") ? seen.sorted() == expected.sorted() : seen == expected
  }

  private static func words(_ output: String) -> [String] {
    output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
      // Only some versions of Docker print this.
      .replacing(/Since --detach.*the default\./, with: "")
      // If nodes start together, any of them may be the first holder.
      .replacing(/last move .*/, with: "")
      .replacing(/(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d(:[0-9.]+Z?)?/, with: "CLOCK")
      .replacing(/\d+(\.\d+)? (ms|s|min|h)\b( \d+ (s|min)\b)?/, with: "DURATION")
      // A check that meets a server in the middle of its stop gets another error than the next check.
      .replacing(/:80: .*?(?= CLOCK| ADDRESS|$)/, with: ":80: ERROR")
      // The hosts of the tests have no systemd, so dockerd removes its socket.
      .replacing(/dockerd is not running(: \S+ does not exist| \(not connecting.*?\))/, with: "dockerd is not running")
      // A process that has exited may not have been reaped yet.
      .replacing(/\s\((pid \d+ has exited|exited, not yet reaped.*?)\)/, with: "")
      .replacing(/Hostname: \w+/, with: "CONTAINER").replacing(/pid \d+/, with: "PID")
      .split(separator: " ").map(String.init)
  }
}

extension DocumentationPage {
  /// The name of the repository's README among the pages.
  static let readme = "../README.md"

  /// The cluster file of the README.
  static func readmeFile() throws -> String { try block(of: readme, with: "virtual_routers:") }

  /// The cluster file of the README, with the first tutorial's two optional lines.
  static func swarmExample() throws -> String { try example("swarm.yaml") }

  static func example(_ name: String) throws -> String {
    try String(contentsOfFile: "\(Repository.root)/Packaging/examples/\(name)", encoding: .utf8)
  }

  /// The first code block of a page that contains a text.
  static func block(of page: String, with text: String) throws -> String {
    let whole = try #require(try all().first { $0.name == page }).text
    let block = try #require(
      whole.split(separator: "```").enumerated().first { $0.offset % 2 == 1 && $0.element.contains(text) })
    return String(block.element.drop { $0 != "\n" }.dropFirst())
  }
}
