import NetworkTypes
import VRRP

/// Collects what one event causes: directives for the driver, and follow-ups that the node performs once at the end of
/// the event, however many virtual routers have asked for them. Limits messages that could otherwise be logged for
/// every packet.
struct Outbox: Sendable {
  struct FollowUps: OptionSet, Sendable {
    let rawValue: UInt16

    /// Tell the members about a change.
    static let hellos = FollowUps(rawValue: 1 << 0)
    /// Send hellos, and repeat them once in case they are lost.
    static let repeatedHellos = FollowUps(rawValue: 1 << 1)
    /// Send hellos without any delay, and repeat them once.
    static let urgentHellos = FollowUps(rawValue: 1 << 2)
    /// Request a reply in the next hellos.
    static let replyRequests = FollowUps(rawValue: 1 << 3)
    /// Send the desired state to the reconciler.
    static let desiredState = FollowUps(rawValue: 1 << 4)
    /// Send the desired state to renew the leases, unless they were renewed a moment ago.
    static let renewal = FollowUps(rawValue: 1 << 5)
    /// Send the desired state and renew the leases, even if they were renewed a moment ago.
    static let fullLeases = FollowUps(rawValue: 1 << 6)
    /// Persist the pins and demotions, and tell the code that keeps connections that its settings may have changed.
    static let settings = FollowUps(rawValue: 1 << 7)
    /// Send a hello to the member whose hello is being handled.
    static let response = FollowUps(rawValue: 1 << 8)
  }

  private var directives: [Directive] = []
  /// The announcements, kept apart because they must come after the desired state.
  private var announcements: [Directive] = []
  private var followUps: FollowUps = []
  private var limiter = LogRateLimiter<String>()
  /// The rate limits for messages that received packets cause: one for each member, and one (nil) for all unknown
  /// hosts.
  private var packetLimiters: [String?: LogRateLimiter<String>] = [:]

  private static let maxKeysOfUnknownHosts = 32
  private static let maxKeysPerMember = 256

  mutating func add(_ directive: Directive) { directives.append(directive) }

  /// Inserts a directive before all others of this event. Used for settings on which the other directives depend.
  mutating func addFirst(_ directive: Directive) { directives.insert(directive, at: 0) }

  mutating func announce(_ all: [Announcement], of vrid: VRID) {
    if !all.isEmpty { announcements.append(.kernel(.announce(vrid, all))) }
  }

  mutating func send(_ envelopes: [OutgoingEnvelope]) {
    if !envelopes.isEmpty { add(.sockets(.sendEnvelopes(envelopes))) }
  }

  mutating func request(_ more: FollowUps) { followUps.formUnion(more) }

  /// Removes these follow-ups, and returns whether any of them was requested.
  mutating func take(_ wanted: FollowUps) -> Bool {
    defer { followUps.subtract(wanted) }
    return !followUps.isDisjoint(with: wanted)
  }

  mutating func takeDirectives() -> [Directive] {
    if !announcements.isEmpty { directives += announcements.takeAll() }
    return directives.takeAll()
  }

  // MARK: Messages

  mutating func log(_ level: Message.Level, _ text: String) { add(.daemon(.log(Message(level: level, text: text)))) }

  /// Logs a message that may recur: the first time, and then at most once a minute.
  mutating func logOccasionally(_ text: String, at now: Instant) {
    if let message = limiter.message(text, at: now) { log(.warning, message) }
  }

  mutating func publish(_ topic: Notice.Topic, _ text: String, about virtualRouter: String? = nil) {
    add(.daemon(.publish(Notice(topic: topic, text: text, virtualRouter: virtualRouter))))
  }

  /// Applies the rate limit to a message that a received packet has caused. The limits are separate for each member, so
  /// that a flood from another host cannot suppress messages about a member or about this host.
  ///
  /// - Parameter node: the member that has sent the packet; nil for an unknown host.
  /// - Returns: Nil if this message must be suppressed; otherwise the number of suppressed ones since the last one.
  mutating func admitMessage(_ key: String, from node: String?, at now: Instant) -> Int? {
    let capacity = node == nil ? Self.maxKeysOfUnknownHosts : Self.maxKeysPerMember
    return packetLimiters[node, default: LogRateLimiter(capacity: capacity)].suppressed(key, at: now)
  }

  /// Logs and publishes a message that another host has caused. The same text is reported at most once a minute.
  mutating func report(
    _ level: Message.Level, _ text: String, _ topic: Notice.Topic, from node: String?,
    about virtualRouter: String? = nil, at now: Instant
  ) {
    guard admitMessage(text, from: node, at: now) != nil else { return }
    log(level, text)
    publish(topic, text, about: virtualRouter)
  }
}

extension Array {
  /// Returns all elements, and leaves the array empty.
  mutating func takeAll() -> Self { exchange(&self, with: []) }
}
