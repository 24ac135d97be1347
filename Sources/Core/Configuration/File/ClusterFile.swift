// Reads a cluster file: its text becomes a `ClusterConfiguration`, or the errors that prevent it.

import NetworkTypes
import ProblemTypes
import TextOutput

/// Reads cluster files.
public enum ClusterFile {
  /// The file that vipd reads by default.
  public static let standardPath = "/etc/vipd/vipd.yaml"
  /// The path that stands for standard input.
  public static let standardInputPath = "-"
  /// The size limit of a file, in bytes. A larger file is an error.
  public static let maxSize = YAMLParser.maxBytes

  /// The path at which `vipctl apply` puts a file, so that a node can try it before it replaces the one at `path`.
  public static func stagedPath(for path: String) -> String { path + ".staged" }

  /// The command that lets vipd and its helpers read a cluster file, and that lets the root helper trust it.
  public static func repair(_ path: String) -> String {
    "`chown root:vipd \(path.shellWord) && chmod 640 \(path.shellWord)`"
  }

  /// The result of reading a file.
  public struct Outcome: Sendable {
    /// The path that the caller gave.
    public let fileName: String
    /// The configuration; nil if the file's text has an error.
    public let configuration: ClusterConfiguration?
    /// All errors and warnings, in the file's order.
    public private(set) var diagnostics: [Diagnostic]
    /// A hash of the file's bytes, in 16 hexadecimal digits, to compare the files of the nodes. It does not protect
    /// against deliberate collisions.
    public let digest: String
    /// `control.socket`, even if other keys have errors: vipctl must still reach the vipd that has rejected them.
    public let controlSocket: String?

    /// The configuration.
    /// - Throws: `InvalidClusterFile` with all diagnostics if there is none.
    public func get() throws(InvalidClusterFile) -> ClusterConfiguration {
      guard let configuration else { throw InvalidClusterFile(diagnostics: diagnostics) }
      return configuration
    }

    /// Appends an error or a warning about the host on which the file is installed.
    public mutating func add(_ finding: Problem) {
      let subject = finding.subject == fileName ? nil : finding.subject
      let message = [subject, finding.text].compactMap(\.self).joined(separator: ": ")
      diagnostics.append(
        Diagnostic(
          severity: finding.severity == .error ? .error : .warning, file: printable(fileName), position: .wholeFile,
          message: printable(message), details: [finding.consequence].compactMap(\.self),
          hint: finding.fix.advice.map(printable)))
    }
  }

  /// Reads a text; see ``parse(bytes:fileName:localOnly:programs:)``.
  public static func parse(text: String, fileName: String) -> Outcome {
    parse(bytes: Array(text.utf8), fileName: fileName)
  }

  /// Reads a file's bytes. They may be anything, even binary data.
  ///
  /// - Parameters:
  ///   - fileName: for diagnostics.
  ///   - localOnly: this host's addresses that are only on `lo` or a dummy interface, and the name of that interface.
  ///   - programs: nil not to examine this host's scripts.
  public static func parse(
    bytes: [UInt8], fileName: String, localOnly: [IPAddress: String] = [:], programs: ProgramChecks? = nil
  ) -> Outcome {
    let source = SourceText(bytes: bytes)
    var diagnostics = Diagnostics()
    var configuration: ClusterConfiguration?
    var controlSocket: String?
    var secrets = SecretSections()
    do {
      let root = try YAMLParser.parse(source, diagnostics: &diagnostics)
      secrets = SecretSections(of: root)
      controlSocket = root["control"]?["socket"]?.text
      configuration = try self.configuration(from: root, localOnly: localOnly, diagnostics: &diagnostics)
      if let configuration, let programs { diagnostics.add(programs.diagnostics(in: configuration, root: root)) }
    } catch {
      diagnostics.all += (error as? Diagnostics)?.all ?? []
    }
    let found = diagnostics.limited.map { completed(secrets.concealing($0), fileName: fileName, source: source) }
    // Sorting is stable: at the same position, diagnostics stay in the order in which they were found.
    return Outcome(
      fileName: fileName, configuration: configuration, diagnostics: found.sorted { $0.position < $1.position },
      digest: digest(of: bytes), controlSocket: controlSocket)
  }

  /// The diagnostic with the file's name and the source line, and without passwords or terminal escapes.
  private static func completed(_ found: Diagnostic, fileName: String, source: SourceText) -> Diagnostic {
    var diagnostic = found
    diagnostic.file = printable(fileName)
    // If a text ends within a line, libyaml reports errors on the line after it.
    diagnostic.position = min(found.position, source.end)
    diagnostic.sourceLine = source.line(diagnostic.line).hidingPasswords
    diagnostic.message = printable(found.message.hidingPasswords)
    diagnostic.details = found.details.map(printable)
    diagnostic.hint = found.hint.map(printable)
    return diagnostic
  }

  /// Reads, checks, and resolves the configuration; nil if `diagnostics` has errors afterwards.
  private static func configuration(from root: YAMLNode, localOnly: [IPAddress: String], diagnostics: inout Diagnostics)
    throws -> ClusterConfiguration?
  {
    let cluster = try ClusterConfiguration.keys.read(root)
    guard !diagnostics.haveErrors else { return nil }
    diagnostics.add(ClusterChecks.diagnostics(in: cluster, root: root, localOnly: localOnly))
    guard !diagnostics.haveErrors else { return nil }
    let resolved = cluster.resolved
    diagnostics.all += WeightChecks(of: resolved, root).warnings.prefix(SizeLimits.diagnostics + 1)
    return resolved
  }
}

/// A cluster file with errors.
public struct InvalidClusterFile: Error, Sendable, CustomStringConvertible {
  /// The errors and warnings. At least one is an error.
  public let diagnostics: [Diagnostic]

  /// The errors and warnings, a line each.
  public var description: String { diagnostics.map(\.description).joined(separator: "\n") }
}
