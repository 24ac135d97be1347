import NetworkTypes

/// What `vipctl probe` has claimed about the address at one moment, to be compared with what the clients saw.
struct ProbeAnswer: Sendable {
  enum Claim { case works, fails }

  let claim: Claim
  let time: Instant
}

extension ProbeAnswer {
  /// Nil if the line claims neither: a doubt, or no answer from vipd.
  init?(line: String, at time: Instant) {
    guard let match = line.firstMatch(of: /VIPD (?<level>\w+) - comparison: (?<verdict>[^;]*(?:; [^;:]*)?)/) else {
      return nil
    }
    if match.level == "OK" || match.verdict.contains(" reachable") || match.verdict.contains(/no (ready )?standby/) {
      self.init(claim: .works, time: time)
    } else if match.verdict.contains(/not held|unhealthy|unreachable/) {
      self.init(claim: .fails, time: time)
    } else {
      return nil
    }
  }
}
