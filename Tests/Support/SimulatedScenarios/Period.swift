import NetworkTypes

/// A time span in which a condition was true. `end` is nil if it still is.
struct Period: Sendable {
  var begin: Instant
  var end: Instant?
}

extension [Period] {
  mutating func note(_ isSo: Bool, at now: Instant) {
    let wasSo = last.map { $0.end == nil } ?? false
    guard isSo != wasSo else { return }
    if isSo { append(Period(begin: now)) } else { self[count - 1].end = now }
  }
}
