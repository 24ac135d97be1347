import TextOutput

/// Whether a command may give addresses away now and, if not, what to tell the admin.
public struct HandoverVerdict: Sendable, Equatable {
  /// One reason against the command.
  struct Reason: Sendable, Equatable {
    /// Whether waiting can help.
    enum Outlook: Sendable, Equatable {
      /// Hellos show it, and new reports would not change that.
      case certain
      /// A report shows it.
      case lasting
      /// A report shows it, and this condition may soon end it.
      case passing(until: String)
      /// Nothing speaks against the command, but a result is still to come.
      case unknown(until: String)
    }

    /// The cause and the remedy.
    let text: String
    let outlook: Outlook
    /// When `--force` is safe in spite of this reason; nil if the admin cannot test that.
    let forceAdvice: String?

    init(_ text: String, _ outlook: Outlook, forceAdvice: String? = nil) {
      self.text = text
      self.outlook = outlook
      self.forceAdvice = forceAdvice
    }

    var isMissingEvidence: Bool {
      if case .unknown = outlook { true } else { false }
    }

    var awaitedCondition: String? {
      switch outlook {
      case .passing(let condition), .unknown(let condition): condition
      case .certain, .lasting: nil
      }
    }
  }

  var reasons: [Reason]
  /// Whether some addresses would go to a host that sends no hellos, and may run no VRRP daemon at all.
  var hasUnknownSuccessor: Bool = false

  /// Adds the reason that a reboot, which usually follows a drain, would not bring the same vipd back.
  public mutating func add(restartObstacle: String) {
    let condition: String = "if you will correct that before vipd or the host restarts"
    let advice: String = "\(condition), `vipctl drain --force` drains it anyway"
    reasons.append(Reason(restartObstacle, .lasting, forceAdvice: hasUnknownSuccessor ? nil : advice))
  }

  public var isAdmitted: Bool { reasons.isEmpty }

  /// Whether it is too early for a verdict. An old report neither admits nor refuses a command.
  public var awaitsEvidence: Bool { reasons.contains(where: \.isMissingEvidence) && !isCertain }

  /// What may end the refusal within seconds; nil if waiting does not help.
  public var awaitedCondition: String? {
    let conditions: [String] = shownReasons.compactMap(\.awaitedCondition)
    return conditions.count == shownReasons.count && !isAdmitted ? conditions.uniqued.inWords : nil
  }

  /// All reasons. `--force` overrides them all at once, so it is named only if one condition covers them all.
  public var message: String {
    let advice: [String?] = reasons.map(\.forceAdvice).uniqued
    let sharedAdvice: [String] = advice.count == 1 ? advice.compactMap(\.self) : []
    return (shownReasons.map(\.text).uniqued + sharedAdvice).joined(separator: "; ")
  }

  private var isCertain: Bool { reasons.contains { $0.outlook == .certain } }

  /// A command that is certainly refused has not waited for evidence, so the lack of it is no news.
  private var shownReasons: [Reason] { isCertain ? reasons.filter { !$0.isMissingEvidence } : reasons }
}
