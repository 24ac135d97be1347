// Converts the keepalived.conf of several hosts to one cluster file. `Reading` finds out what each file means to keepalived, and `Merging`
// makes one cluster of that. If something has no exact equivalent, a finding names its line in keepalived.conf.

import Configuration
import NetworkTypes
import TextOutput

public struct KeepalivedConversion: Sendable {
  /// Nil if there are errors or questions. Otherwise `vipctl check` accepts it.
  public private(set) var configuration: ClusterConfiguration?
  /// The cluster file. Empty if there is none.
  public private(set) var text = ""
  /// Each message once; the most serious ones last.
  public private(set) var findings: [KeepalivedFinding] = []
  /// The addresses that the files do not have: `swarm1=IPV4_ON_eth0`.
  public let questions: [String]

  /// - Parameters:
  ///   - hosts: at least one.
  ///   - addresses: the hosts' own addresses. Other names are hosts without a file.
  public init(
    of hosts: [KeepalivedHost], cluster: String, addresses: [String: [IPAddress]] = [:],
    inspector: ScriptInspector = ScriptInspector()
  ) {
    var merger = Merger(hosts, cluster: cluster, addresses: addresses, inspector: inspector)
    configuration = merger.merge()
    questions = merger.questions
    var seen: Set<KeepalivedFinding> = []
    // Several hosts may share a file.
    for severity in [KeepalivedFinding.Severity.note, .warning, .error] {
      for finding in merger.findings where finding.severity == severity && seen.insert(finding).inserted {
        add(finding)
      }
    }
    guard let configuration else { return }
    // The file keeps what the admin has to do.
    let warnings = findings.filter { $0.severity == .warning }.flatMap {
      $0.description.split(whereSeparator: \.isNewline)
    }
    text = warnings.map { "# \(printable(String($0)))\n" }.joined() + configuration.fileText
  }

  private mutating func add(_ finding: KeepalivedFinding) {
    guard let index = findings.firstIndex(where: { $0.message == finding.message }) else {
      return findings.append(finding)
    }
    findings[index].subjects = (findings[index].subjects + finding.subjects).uniqued
    findings[index].count += 1
  }
}
