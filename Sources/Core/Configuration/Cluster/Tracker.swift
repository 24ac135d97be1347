// A health check and its effect on the priority.

extension ClusterConfiguration {
  /// A health check. Every node runs it for itself.
  public struct Tracker: Sendable, Hashable {
    public var name: TrackerName
    public var kind: TrackerKind
    /// The change of the priority, -253…253. Nil for an automatic weight, which ranks a node below every node with
    /// fewer failed trackers; each virtual router has its own, see `VirtualRouterEntry.trackers`.
    public var weight: Int?
    /// Time from the start of one check to the start of the next.
    public var interval: Duration
    /// Time limit for one check. Default: `interval`, at most 5 s.
    public var timeout: Duration
    /// Consecutive successes needed to mark a failed tracker as up. At least 1.
    public var rise: Int
    /// Consecutive failures needed to mark a tracker as down. At least 1.
    public var fall: Int
    /// The user of its script, which may be root; nil for the helper without privileges.
    public var user: String?
    /// Whether it passes on exactly one node: the primary of a database.
    public var isPrimary = false
    /// The nodes that run this check; empty for all.
    public var nodes: [NodeName] = []

    public init(
      name: TrackerName, kind: TrackerKind, weight: Int? = nil, interval: Duration? = nil,
      timeout: Duration? = nil, rise: Int = 1, fall: Int = 1
    ) {
      let interval = interval ?? kind.standardInterval
      self.name = name
      self.kind = kind
      self.weight = weight
      self.interval = interval
      self.timeout = timeout ?? Tracker.standardTimeout(interval: interval)
      self.rise = rise
      self.fall = fall
    }

    /// What `vipctl reload` and `vipctl doctor` add to a failure; nil unless the check may only lack privileges. The
    /// status and the alerts omit it, because a failure there usually means that the service is down.
    public var privilegeAdvice: String? {
      guard case .script(let script) = kind, user == nil else { return nil }
      let advice = "if the script works in your shell, use a built-in check, or give it `user` or `root: true`"
      // vipd-root would refuse the script as it is.
      let usesTemporaryFile = ScriptCommand(script.command).temporaryArgument != nil
      return usesTemporaryFile ? "\(advice) and move its temporary file to /run" : advice
    }

    /// The default timeout: the interval, so that checks do not overlap, but at most 5 s.
    public static func standardTimeout(interval: Duration) -> Duration { min(interval, .seconds(5)) }
  }
}
