// Durations on the command line. They are written as in the cluster file.

import ArgumentParser
import Configuration
import TextOutput

/// `500ms`, `1.5s`, `30m`, `2h`, or `0`. At most a year.
struct TimeSpan: Sendable {
  let duration: Duration

  init(_ duration: Duration) { self.duration = duration }

  /// - Throws: a `ValidationError` if it is shorter.
  func require(atLeast least: Duration, for option: String) throws {
    guard duration < least else { return }
    throw ValidationError("\(option) \(duration.written): it must be at least \(least.written)")
  }
}

extension TimeSpan: ExpressibleByArgument {
  /// For the help of each such option.
  static let examples = "A number with its unit, such as 500ms, 90s, 30m, or 2h."

  init?(argument: String) {
    guard let duration = Duration(written: argument), duration <= .seconds(365 * 86_400) else { return nil }
    self.duration = duration
  }

  var defaultValueDescription: String { duration.written }
}
