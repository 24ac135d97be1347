import Testing

@testable import Configuration

/// The reference of the cluster file is generated from the parser's keys. Every example line in it must parse.
@Suite("Cluster file reference")
struct ReferenceTests {
  private let reference = ClusterFileReference()

  @Test("Every key has a description, and an example that starts with the key")
  func keys() {
    #expect(!reference.sections.flatMap(\.keys).isEmpty)
    for section in reference.sections {
      for key in section.keys {
        #expect(key.meaning.hasSuffix("."), "\(section.path).\(key.name)")
        #expect(key.example.hasPrefix("\(key.name): "), "\(section.path).\(key.name)")
        #expect(key.meaning.count { $0 == "`" }.isMultiple(of: 2), "\(section.path).\(key.name)")
      }
    }
  }

  @Test(
    "Every section belongs to a key, except for the top level", arguments: ClusterFileReference().sections.map(\.path))
  func paths(_ path: String) {
    #expect(path.isEmpty || reference.key(at: path) != nil)
    #expect(reference.section(at: path) != nil)
  }

  @Test("Keys are found by path, and similar keys are suggested")
  func search() {
    #expect(reference.key(at: "virtual_routers.lease")?.example == "lease: off")
    #expect(reference.key(at: "lease") == nil && reference.paths(of: "lease") == ["virtual_routers.lease"])
    #expect(reference.paths(of: "interval") == ["trackers.interval", "virtual_routers.interval"])
    #expect(reference.nearest(to: "trackers.http.bodi") == "trackers.http.body")
    #expect(reference.nearest(to: "leese") == "virtual_routers.lease")
    #expect(reference.key(at: "") == nil && reference.nearest(to: "zzzzzzzzzzzzzzz") == nil)
  }

  @Test("Both documents have every key, and no line of the manual is mistaken for a roff request")
  func documents() {
    let manual = reference.manual(date: "November 21, 2026", version: "1")
    for key in reference.sections.flatMap(\.keys) {
      #expect(reference.markdown.contains("| `\(key.name)` | "))
      #expect(manual.contains(".It Cm \(key.name)\n"))
    }
    let requests: Set = [
      ".Dd", ".Dt", ".Os", ".Sh", ".Nm", ".Nd", ".Xr", ".Pa", ".Pp", ".Dl", ".Ql", ".Bl", ".It", ".El", ".Bd", ".Ed",
      ".Cm",
    ]
    for line in manual.split(separator: "\n") where line.hasPrefix(".") || line.hasPrefix("'") {
      #expect(requests.contains(String(line.prefix(3))), "\(line)")
    }
  }
}
