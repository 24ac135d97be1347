// Converts the keepalived.conf of several hosts to one cluster file. `Reading` finds out what each file means to
// keepalived, and `Merging` makes one cluster of that. If something has no exact equivalent, a finding names its line
// in keepalived.conf.

import Configuration
import NetworkTypes
import TextOutput

/// The result of `vipctl convert`: a cluster file, and what the admin must know about it.
public struct KeepalivedConversion: Sendable {
  /// The new cluster, which `vipctl check` accepts. Nil if there are errors or questions.
  public private(set) var configuration: ClusterConfiguration?
  /// The cluster file. Empty if there is none.
  public private(set) var text = ""
  /// The findings, with each message once; the most serious ones last.
  public private(set) var findings: [KeepalivedFinding] = []
  /// The hosts' addresses that the files lack, as arguments for `--address` that the admin must complete:
  /// `swarm1=IPV4_ON_eth0`.
  public private(set) var questions: [String] = []

  /// Converts the hosts' files.
  ///
  /// - Parameters:
  ///   - hosts: at least one.
  ///   - addresses: the hosts' own addresses, by name. A name that is not in `hosts` is a host without a file.
  public init(
    of hosts: [KeepalivedHost], cluster: String, addresses: [String: [IPAddress]] = [:],
    inspector: ScriptInspector = ScriptInspector()
  ) {
    let log = FindingLog()
    let outcome = Merger(clusterName: cluster, givenAddresses: addresses, inspector: inspector, log: log).merge(hosts)
    // Several hosts may share a file, and its findings count once.
    let distinct = log.findings.uniqued
    let ordered = [KeepalivedFinding.Severity.note, .warning, .error].flatMap { severity in
      distinct.filter { $0.severity == severity }
    }
    let byMessage = Dictionary(grouping: ordered, by: \.message)
    findings = ordered.map(\.message).uniqued.compactMap { byMessage[$0] }.map(Self.merged)
    switch outcome {
    case .cluster(let merged):
      configuration = merged
      text = warningsAsComments + merged.fileText
    case .missingAddresses(let missing):
      questions = missing
    case .failed:
      break
    }
  }

  /// The top of the cluster file, which keeps what the admin has to do.
  private var warningsAsComments: String {
    let warnings = findings.filter { $0.severity == .warning }
    let lines = warnings.flatMap { warning in warning.description.split(whereSeparator: \.isNewline) }
    return lines.map { "# \(printable(String($0)))\n" }.joined()
  }

  /// The first of several findings with the same message, with the subjects of all.
  private static func merged(_ findings: [KeepalivedFinding]) -> KeepalivedFinding {
    var first = findings[0]
    first.subjects = findings.flatMap(\.subjects).uniqued
    first.count = findings.count
    return first
  }
}
