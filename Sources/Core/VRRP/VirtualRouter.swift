// The state machine of RFC 9568 §6.4. It knows nothing about members, leases, or trackers: `Election` in the module
// `Failover` does.
//
// A value without a clock or I/O. The caller passes in events and the time, and performs the returned actions. The ids
// in the comments are those of Protocol.md. Two events are not in the RFC. Each makes one of the RFC's transitions, for
// a reason that only the caller knows.

import NetworkTypes

/// The protocol state of one virtual router on one node. RFC 9568 §6.4
public struct VirtualRouter: Sendable, Hashable {
  public enum State: Sendable, Hashable {
    case initialize
    case backup(activeDownTimer: Instant, activeAdverInterval: AdvertisementInterval)
    case active(adverTimer: Instant)
  }

  public enum Event: Sendable, Hashable {
    case startup
    case shutdown
    /// The timer of the present state has fired. In Active, the caller may fire it early.
    case timer
    /// An advertisement that has passed the receive checks of §7.1.
    ///
    /// - Parameter sender: the sender's primary address.
    case advertisement(AdvertisedPriority, AdvertisementInterval, sender: IPAddress, preemptMode: Bool)
    /// Not in the RFC: Backup → Active, as if Active_Down_Timer had fired.
    case takeOver
    /// Not in the RFC: Active → Backup, as if a better router had advertised.
    case yield
  }

  public enum Action: Sendable, Hashable {
    case advertise(AdvertisedPriority)
    /// Send a gratuitous ARP or an unsolicited neighbor advertisement for each address.
    case announce
  }

  /// The parameters of §6.1 that only a new configuration changes.
  public struct Parameters: Sendable, Hashable {
    public var version: VRRPVersion
    public var primaryAddress: IPAddress
    /// Advertisement_Interval
    public var interval: AdvertisementInterval

    public init(version: VRRPVersion, primaryAddress: IPAddress, interval: AdvertisementInterval) {
      self.version = version
      self.primaryAddress = primaryAddress
      self.interval = interval
    }
  }

  public private(set) var state = State.initialize
  public var parameters: Parameters
  /// This router's priority. A change moves Active_Down_Timer, which includes Skew_Time.
  public var priority: Priority {
    didSet {
      guard priority != oldValue, case .backup(let timer, let interval) = state else { return }
      let change = skewTime(interval) - parameters.version.skewTime(of: oldValue, at: interval)
      state = .backup(activeDownTimer: timer + change, activeAdverInterval: interval)
    }
  }

  public init(_ parameters: Parameters, priority: Priority) {
    self.parameters = parameters
    self.priority = priority
  }

  /// Handles an event that happened at `now`. Returns what the caller must do, in order.
  public mutating func handle(_ event: Event, at now: Instant) -> [Action] {
    switch (state, event) {
    // §6.4.1 Initialize
    case (.initialize, .startup) where priority == .addressOwner:  // FSM-1
      return advertise(from: now) + [.announce]
    case (.initialize, .startup):  // FSM-2
      return listen(for: parameters.interval, from: now)

    // §6.4.2 Backup
    case (.backup, .shutdown):  // FSM-3
      state = .initialize
      return []
    case (.backup, .timer), (.backup, .takeOver):  // FSM-4
      return advertise(from: now) + [.announce]
    case (.backup(_, let interval), .advertisement(.releasing, _, _, _)):  // FSM-5
      state = .backup(activeDownTimer: now + skewTime(interval), activeAdverInterval: interval)
      return []
    case (.backup, .advertisement(.contending(let theirs), let interval, _, let preemptMode)):
      guard !preemptMode || theirs >= priority else { return [] }  // FSM-7
      return listen(for: interval, from: now)  // FSM-6

    // §6.4.3 Active
    case (.active, .shutdown):  // FSM-8
      state = .initialize
      return [.advertise(.releasing)]
    case (.active(let due), .timer):  // FSM-9
      // Counted from when it was due, so that delays do not add up.
      let isOnTime = due <= now && now - due < parameters.interval.duration
      return advertise(from: isOnTime ? due : now)
    case (.active, .advertisement(.releasing, _, _, _)):  // FSM-10
      return advertise(from: now)
    case (.active, .advertisement(.contending(let theirs), let interval, let sender, _)):
      let winsTie = theirs == priority && isGreaterThanOwnAddress(sender)
      let isBetter = theirs > priority || winsTie
      if isBetter { return listen(for: interval, from: now) }  // FSM-11
      return [.advertise(.contending(priority))]  // FSM-12
    case (.active, .yield):
      return listen(for: parameters.interval, from: now)

    case (.initialize, _), (.backup, .startup), (.backup, .yield), (.active, .startup), (.active, .takeOver):
      return []
    }
  }

  /// When ``Event/timer`` is due; nil in Initialize.
  public var deadline: Instant? {
    switch state {
    case .initialize: nil
    case .backup(let timer, _), .active(let timer): timer
    }
  }

  /// This router's Skew_Time while the Active Router advertises at this interval. RFC 9568 §6.1
  public func skewTime(_ interval: AdvertisementInterval) -> Duration {
    parameters.version.skewTime(of: priority, at: interval)
  }

  /// Enters or stays in Active, restarts Adver_Timer, and returns the advertisement to send.
  private mutating func advertise(from now: Instant) -> [Action] {
    state = .active(adverTimer: now + parameters.interval.duration)
    return [.advertise(.contending(priority))]
  }

  /// Enters or stays in Backup, and restarts Active_Down_Timer. A Backup sends nothing, so the result is empty.
  private mutating func listen(for interval: AdvertisementInterval, from now: Instant) -> [Action] {
    let timer = now + parameters.version.activeDownInterval(of: priority, at: interval)
    state = .backup(activeDownTimer: timer, activeAdverInterval: interval)
    return []
  }

  private func isGreaterThanOwnAddress(_ sender: IPAddress) -> Bool {
    sender.family == parameters.primaryAddress.family && sender > parameters.primaryAddress
  }
}

extension VRRPVersion {
  /// Skew_Time of a Backup, not truncated. RFC 9568 §6.1. In version 2 it is a part of one second instead of the
  /// interval. RFC 3768 §6.1
  public func skewTime(of priority: Priority, at interval: AdvertisementInterval) -> Duration {
    maxSkewTime(at: interval) * (256 - Int(priority.rawValue)) / 256
  }

  /// An upper bound for the Skew_Time of any priority.
  public func maxSkewTime(at interval: AdvertisementInterval) -> Duration {
    self == .v2 ? .seconds(1) : interval.duration
  }

  /// Active_Down_Interval of a Backup. RFC 9568 §6.1
  public func activeDownInterval(of priority: Priority, at interval: AdvertisementInterval) -> Duration {
    interval.duration * 3 + skewTime(of: priority, at: interval)
  }
}
