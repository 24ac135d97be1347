// Durations on the command line. They are written as in the cluster file.

import ArgumentParser
import Configuration
import TextOutput

/// A duration as an argument: `500ms`, `1.5s`, `30m`, `2h`, `7d`, or `0`. At most a year.
struct TimeSpan: Sendable {
  private static let maxDuration = Duration.seconds(365 * 86_400)

  let duration: Duration

  init(_ duration: Duration) { self.duration = duration }

  /// - Throws: a `ValidationError` if the duration is shorter than `minimum`.
  func require(atLeast minimum: Duration, for option: String) throws {
    guard duration < minimum else { return }
    throw ValidationError("\(option) \(duration.written): it must be at least \(minimum.written)")
  }
}

extension TimeSpan: ExpressibleByArgument {
  /// A sentence for the help of each option that takes a duration.
  static let examples = "For example: 500ms, 90s, 2h."

  init?(argument: String) {
    // Only the command line needs days: `history --since 7d`.
    let days = argument.contains(/\d ?d$/) ? Duration(written: argument.dropLast() + "h").map { $0 * 24 } : nil
    guard let duration = days ?? Duration(written: argument), duration <= Self.maxDuration else { return nil }
    self.duration = duration
  }
}

extension TimeSpan: CustomStringConvertible {
  /// As on the command line. The help shows defaults in this form.
  var description: String { duration.written }
}
