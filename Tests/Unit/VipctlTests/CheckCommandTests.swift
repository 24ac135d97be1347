import FoundationEssentials
import Glibc
import Repository
import Status
import TestTraits
import Testing
import TextOutput

@testable import ControlTool

/// `vipctl check` as an admin runs it. ClusterConfigurationTests checks the contents of its messages.
@Suite(.timeLimit(.minutes(2)), .usesRealTime) struct CheckCommandTests {
  private static let good = """
    cluster: swarm-prod
    nodes:
      - {name: swarm1, address: 10.0.10.31}
      - {name: swarm2, address: 10.0.10.32}
    trackers:
      docker: {process: dockerd}
    virtual_routers:
      - name: ingress
        vrid: 12
        addresses: [10.0.10.39/24]
        track: [docker]

    """

  private func withFile(_ text: String, _ body: (String) async throws -> Void) async throws {
    var path = Array("/tmp/vipctl-check-\(getpid())-XXXXXX".utf8CString)
    let descriptor = mkstemp(&path)
    try #require(descriptor >= 0)
    let name = String(decoding: path.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
    defer { unlink(name) }
    let bytes = Array(text.utf8)
    #expect(write(descriptor, bytes, bytes.count) == bytes.count)
    close(descriptor)
    try await body(name)
  }

  @Test func saysThatAFileIsGood() async throws {
    try await withFile(Self.good) { file in
      let run = try await vipctl("check", file)
      #expect(run.code == 0)
      #expect(run.output.contains("held by swarm1"))
      #expect(run.output.hasSuffix("\(file): good\n"))
      #expect(run.errors.isEmpty)
      #expect(try await vipctl("check", "--color", "always", file).output.contains("\u{1b}["))
    }
  }

  /// Users copy the cluster files in the documentation, so all of them must be valid. A block that begins with `cluster:` counts
  /// as one.
  @Test func findsTheFilesGoodThatPagesShow() async throws {
    let documentation = "\(Repository.root)/Packaging/Documentation"
    let pages = try FileManager.default.subpathsOfDirectory(atPath: documentation).filter { $0.hasSuffix(".md") }
      .map { "\(documentation)/\($0)" }
    var count = 0
    for page in pages + ["\(Repository.root)/README.md"] {
      let text = try String(contentsOfFile: page, encoding: .utf8)
      let blocks = text.split(separator: "```yaml\n").dropFirst().compactMap { $0.split(separator: "```").first }
      for block in blocks where block.hasPrefix("cluster:") {
        count += 1
        try await withFile(String(block)) { file in
          let run = try await vipctl("check", file)
          #expect(run.code == 0, "\(page): \(run.output)")
        }
      }
    }
    #expect(count >= 2)
  }

  @Test func saysWhereAFileIsWrong() async throws {
    try await withFile(Self.good.replacing("track:", with: "trak:")) { file in
      let run = try await vipctl("check", file)
      #expect(run.code == 1)
      #expect(run.output.contains("\(file):11:5: error:"))
      #expect(run.output.contains("track"))

      let json = try await vipctl("check", "--json", file)
      #expect(json.code == 1)
      let report = try JSON.decode(Report.self, from: json.output.utf8)
      #expect(report.ok == false)
      #expect(report.diagnostics.contains { $0.line == 11 && $0.column == 5 })

      try await withFile(Self.good) { good in
        let both = try await vipctl("check", good, file)
        #expect(both.code == 1)
        #expect(both.output.contains("\(good): good\n"))
      }
    }
  }

  @Test(
    "A file's terminal escapes and line breaks are not printed, but vipctl's own are",
    arguments: [
      ("{process: dockerd}", #"{script: ["/bin/trueESCAPE"]}"#), ("{process: dockerd}", #"{process: "aESCAPE"}"#),
      ("{process: dockerd}", #"{file: {path: "/run/ESCAPE", holds: weight}}"#),
      ("track: [docker]", #"track: ["dockerESCAPE"]"#), ("trackers:", #""ESCAPE":"#),
      ("trackers:", "alerts: [{run: [\"/bin/trueESCAPE\"]}]\ntrackers:"),
    ])
  func printsNoEscapes(original: String, replacement: String) async throws {
    let text = Self.good.replacing(original, with: replacement).replacing("ESCAPE", with: #"\e]0;x\a\x9b\nforged"#)
    try await withFile(text) { file in
      let run = try await vipctl("check", "--color", "always", file)
      #expect(run.output.contains("\u{1b}[1m") && run.output.contains("\n\n"))
      let json = try await vipctl("check", "--json", file)
      for output in [run.output.replacing(/\e\[[\d;]+m/, with: ""), run.errors, json.output] {
        #expect(output.split(separator: "\n").allSatisfy { printable(String($0)) == $0 && !$0.hasPrefix("forged") })
      }
    }
  }

  @Test func saysThatThereIsNoFile() async throws {
    let run = try await vipctl("check", "/nonexistent/vipd.yaml")
    #expect(run.code == 1)
    #expect(run.errors.hasPrefix("vipctl: /nonexistent/vipd.yaml: cannot open: no such file"))
  }

  private struct Report: Decodable {
    var ok: Bool
    var diagnostics: [Diagnostic]
    struct Diagnostic: Decodable {
      var line: Int
      var column: Int
    }
  }
}
