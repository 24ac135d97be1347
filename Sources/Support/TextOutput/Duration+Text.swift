// How durations are written: for people, and in the cluster file's notation.

extension Duration {
  /// For people, rounded: `35 ms`, `3.12 s`, `31.2 s`, `4 min 12 s`, `3 h 5 min`, `2 d 4 h`. Negative durations are `0 ms`.
  public var inWords: String {
    let milliseconds = max(0, Int((self / .milliseconds(1)).rounded()))
    switch milliseconds {
    case ..<1000: return "\(milliseconds) ms"
    case ..<10_000: return Self.decimal((milliseconds + 5) / 10, digits: 2) + " s"
    case ..<60_000: return Self.decimal((milliseconds + 50) / 100, digits: 1) + " s"
    default: return Self.twoUnits((milliseconds + 500) / 1000)
    }
  }

  /// The age of something, in whole seconds: `1 s`, `42 s`, `4 min 12 s`.
  public var ageInWords: String { Duration.seconds(max(1, components.seconds)).inWords }

  /// In the cluster file's notation, exact to the microsecond: `500ms`, `1.5s`, `90s`, `30m`, `2h`.
  public var written: String {
    let (seconds, attoseconds) = components
    let microseconds = Int(attoseconds / 1_000_000_000_000)
    if microseconds == 0 {
      if seconds != 0, seconds % 3600 == 0 { return "\(seconds / 3600)h" }
      if seconds != 0, seconds % 60 == 0 { return "\(seconds / 60)m" }
      return "\(seconds)s"
    }
    if seconds == 0 { return Self.decimal(microseconds, digits: 3) + "ms" }
    return Self.decimal(Int(seconds) * 1_000_000 + microseconds, digits: 6) + "s"
  }

  /// For JSON and metrics: a number of seconds, to the microsecond.
  public var inSeconds: Double { (self / .microseconds(1)).rounded() / 1e6 }

  private static func twoUnits(_ seconds: Int) -> String {
    let units = [(86_400, "d"), (3600, "h"), (60, "min"), (1, "s")]
    let first = units.firstIndex { seconds >= $0.0 } ?? 3
    var rest = seconds
    return units[first...].prefix(2).compactMap { size, name in
      defer { rest %= size }
      return rest >= size ? "\(rest / size) \(name)" : nil
    }.joined(separator: " ")
  }

  /// `value` with a decimal point before the last `digits`, and without trailing zeros.
  private static func decimal(_ value: Int, digits: Int) -> String {
    var (whole, fraction) = (String(value), "")
    for _ in 0..<digits {
      let digit = whole.popLast() ?? "0"
      if digit != "0" || !fraction.isEmpty { fraction = String(digit) + fraction }
    }
    if whole.isEmpty { whole = "0" }
    return fraction.isEmpty ? whole : "\(whole).\(fraction)"
  }
}

extension ClosedRange<Duration> {
  /// `none`, `63 ms`, `≤ 1.06 s`, `2.06–3.06 s`.
  public var inWords: String {
    if upperBound == .zero { return "none" }
    let (least, most) = (lowerBound.inWords, upperBound.inWords)
    if least == most { return most }
    if lowerBound == .zero { return "≤ \(most)" }
    let unit = most.drop { $0 != " " }
    let isSameUnit = least.hasSuffix(unit) && !least.dropLast(unit.count).contains(" ")
    return isSameUnit ? "\(least.dropLast(unit.count))–\(most)" : "\(least)–\(most)"
  }
}
