import Configuration
import ProblemTypes
import Testing

@testable import Doctor

/// What `vipctl check` and the doctor say about credentials.
struct StartFindingsTests {
  private static let shortFile = "/proc/sys/kernel/ostype"
  private static let longFile = "/proc/version"

  private func findings(credential: String, setting: String, more: String = "") throws -> [String] {
    let text = """
      cluster: a
      nodes: [{name: a, address: 10.0.10.31}, {name: b, address: 10.0.10.32}]
      virtual_routers: [{name: r, vrid: 1, addresses: [10.0.10.39/24], version: 2, \(setting)}]
      """
    let cluster = try ClusterFile.parse(text: text, fileName: "test").get()
    let unit = ServiceUnit(text: "[Service]\nLoadCredential=\(credential)\n\(more)\n", isComplete: true)
    let problems = StartFindings(configuration: cluster, unit: unit).keys
    return problems.filter { $0.subject?.hasPrefix("/proc/") == true }.map(\.text)
  }

  @Test("A password that vipd would reject is an error")
  func password() throws {
    let setting = "password: {credential: p}"
    #expect(try findings(credential: "p:\(Self.shortFile)", setting: setting).isEmpty)
    #expect(
      try findings(credential: "p:\(Self.longFile)", setting: setting)
        == ["its first line must have 1 to 8 bytes; VRRPv2 carries 8"])
  }

  @Test("A cluster key that vipd would reject is an error")
  func clusterKey() throws {
    let texts = try findings(credential: "vipd-key:\(Self.shortFile)", setting: "password: secret")
    #expect(texts.map { $0.hasPrefix("line 1 is not a key") } == [true])
  }

  @Test(
    "A command before the start may provide a missing key, but excuses no damaged one. A mount hides both",
    arguments: [
      ("ExecStartPre=+/bin/true", shortFile, 1), ("ExecStartPre=+/bin/true", "/proc/missing", 0),
      ("", "/proc/missing", 1), ("BindPaths=/proc/sys", shortFile, 0),
    ])
  func dropIns(line: String, path: String, errorCount: Int) throws {
    #expect(try findings(credential: "vipd-key:\(path)", setting: "password: secret", more: line).count == errorCount)
  }
}
