// What the conversion reports about keepalived.conf, with the line that it concerns.

/// A line in a file.
public struct KeepalivedPlace: Sendable, Hashable, CustomStringConvertible {
  /// The path that the user gave, or that an `include` found.
  public var file: String
  /// Counts from 1.
  public var line: Int

  public var description: String { "\(file):\(line)" }
}

/// A part of keepalived.conf that has no exact equivalent in the cluster file.
public struct KeepalivedFinding: Sendable, Hashable, CustomStringConvertible {
  public enum Severity: String, Sendable, Hashable {
    /// It cannot be converted.
    case error
    /// The admin must decide or do something.
    case warning
    /// It was omitted, or converted to something similar.
    case note
  }

  public var severity: Severity
  public var place: KeepalivedPlace
  /// One sentence with the problem and how to fix it.
  public var message: String

  /// What the message is about. Findings with the same message are merged.
  var subjects: [String] = []
  var count = 1

  public var description: String {
    let names = (subjects.prefix(4) + (subjects.count > 4 ? ["…"] : [])).joined(separator: ", ")
    return
      "\(place): \(severity.rawValue): \(names.isEmpty ? "" : names + ": ")\(message)\(count > 1 ? " [\(count) times]" : "")"
  }
}

/// A step of the conversion.
protocol FindingCollector {
  var findings: [KeepalivedFinding] { get set }
}

extension FindingCollector {
  mutating func say(
    _ severity: KeepalivedFinding.Severity, _ message: String, about subject: String? = nil, at place: KeepalivedPlace
  ) {
    findings.append(
      KeepalivedFinding(severity: severity, place: place, message: message, subjects: subject.map { [$0] } ?? []))
  }

  mutating func report(_ message: String, at place: KeepalivedPlace) { say(.error, message, at: place) }

  mutating func note(_ message: String, at place: KeepalivedPlace) { say(.note, message, at: place) }
}
