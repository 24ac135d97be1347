// The state machine of one virtual router: RFC 9568 §6.4, with the additions that VRRP.md lists.
//
// A value without a clock or I/O: the caller passes in events and the time, and performs the returned actions. Deadlines are part
// of the state. The daemon, the simulator, and the tests run the same code.

import NetworkTypes

public struct VirtualRouter: Sendable, Hashable {
  public enum State: Sendable, Hashable {
    case initialize
    case backup(BackupState)
    case active(ActiveState)
  }

  public enum Event: Sendable, Hashable {
    /// Start participating.
    case startup
    /// Start participating as the holder: this node was the holder until a moment ago, and no other node can have taken over.
    case resume
    /// Stop participating, for this reason.
    case shutdown(Blocker)
    /// The time of ``VirtualRouter/nextDeadline`` has come. Has no effect before that.
    case deadline
    /// Active_Down_Timer is about to expire, but this node did not run when it should have asked for a holder.
    case stalled
    /// An advertisement that passed every receive check.
    case advertisement(ReceivedAdvertisement)
    /// Another host announced the virtual addresses as its own.
    case addressConflict
    /// A member's hello.
    case member(MemberReport)
    /// The addresses are still on another host, whose kernel answers for them although its vipd does not.
    case answered
    /// That kernel no longer has them. This node takes over after the delay, which leaves time for better Backups.
    case leaseEnded(delay: Duration)
    /// Only runs the check that every event begins with: a holder that was absent too long releases the addresses.
    case awake
    /// The driver will stop handling events for a moment: advertise and renew the lease now, and again an interval later.
    case refresh
    /// Trackers changed the effective priority.
    case priorityChanged(Priority)
    /// Use priority 1 from now on, and leave the addresses to any other node that can hold them.
    case resign
    /// The cluster file changed, but not this node's interface, its own address, the version, or the transport.
    case reconfigured(VirtualRouterConfiguration)
    /// Only with `when_cut_off: release`.
    case vote(Verdict)
  }

  /// What the caller must do, in the returned order, which matters:
  /// - A new Active Router advertises *before* it installs the addresses, so that the old one releases them in the meantime. It
  ///   announces them *after* that, so that neighbors do not send to a host that does not answer yet.
  /// - A router that yields removes the addresses *before* it advertises to its successor, so that the successor's next
  ///   announcement is the last one.
  public enum Action: Sendable, Hashable {
    case sendAdvertisement(Advertisement, to: Recipients)
    case installAddresses([VirtualAddress])
    /// Restart the lease of the addresses in the kernel.
    case renewAddresses([VirtualAddress])
    case removeAddresses([VirtualAddress])
    /// Remove the addresses, which a successor holds now. Existing connections may continue.
    case removeKeepingConnections([VirtualAddress])
    /// Forward packets of existing connections to the router at this address, which still serves them, if the host can do that.
    /// Always before the addresses are installed.
    case forwardConnections([VirtualAddress], to: IPAddress)
    /// Send gratuitous ARP or unsolicited neighbor advertisements.
    case announceAddresses([VirtualAddress])
    /// Announce the hardware address of the router at this IP address: it stays Active, but neighbors still send to this node.
    case announceForPeer([VirtualAddress], at: IPAddress)
    /// Ask the member at this address, which is Active, whether this node may take over.
    case request(from: IPAddress)
    /// Tell the member at this address that it may do so, or that it has.
    case consent(to: IPAddress)
    /// For logs and notifications only. Always last.
    case transition(Transition)
  }

  public enum Recipients: Sendable, Hashable {
    /// All peers of the advertisement's family, or its multicast group.
    case everyone
    /// One peer.
    case only(IPAddress)
  }

  public internal(set) var configuration: VirtualRouterConfiguration { didSet { nextDeadline = deadline } }
  public internal(set) var state = State.initialize { didSet { nextDeadline = deadline } }
  /// When ``Event/deadline`` is due; nil if no timer is running. Stored, because it is read for hundreds of virtual routers after
  /// each event.
  public private(set) var nextDeadline: Instant?
  /// The effective priority: the configured one, adjusted by trackers.
  public internal(set) var priority: Priority

  /// Whether the files of all members name this node. Otherwise it preempts no other one: some would not follow it.
  public var isNamedByAll = true

  /// Whether this node can get the majority that it may need. Otherwise it preempts no other one.
  public var isElectable = true

  /// Whether an admin wants the addresses on this node. It preempts any holder of lower priority.
  public var isChosen = false

  /// Until then, this node preempts only unhealthy holders, because it has not been healthy for long.
  public var dampedUntil: Instant?

  /// Whether this node has received nothing since VRRP's network has had link. With Preempt_Mode false, it then takes over with
  /// priority 1: there may be a holder that it could not hear.
  public var isBlind = false

  /// How much sooner than after a whole interval this virtual router advertises for the second time: a part of the interval, less
  /// than 1. Virtual routers with different values take turns.
  public var sendOffset = 0.0

  public init(configuration: VirtualRouterConfiguration) {
    self.configuration = configuration
    priority = configuration.priority
  }

  /// The Active Router that this node follows as a Backup.
  public var activeRouter: ActiveRouter? { if case .backup(let backup) = state { backup.activeRouter } else { nil } }

  private var deadline: Instant? {
    switch state {
    case .initialize: nil
    case .backup(let backup): backup.request.map { min($0.next, backup.activeDownTimer) } ?? backup.activeDownTimer
    case .active(let active): active.nextDeadline
    }
  }

  /// Handles one event that happened at `now`. Returns what the caller must do, in order.
  public mutating func handle(_ event: Event, at now: Instant) -> [Action] {
    let release = fence(before: event, at: now)
    let actions = react(to: event, at: now)
    return release.isEmpty ? actions : release + actions
  }

  /// Handlers change a copy of the state's data. It is stored again unless they have left that state.
  private mutating func react(to event: Event, at now: Instant) -> [Action] {
    switch state {
    case .initialize: return reactInInitialize(to: event, at: now)
    case .backup(var backup):
      defer { if case .backup = state { state = .backup(backup) } }
      return react(to: event, &backup, at: now)
    case .active(var active):
      defer { if case .active = state { state = .active(active) } }
      return react(to: event, &active, at: now)
    }
  }

  /// RFC 9568 §6.4.1
  private mutating func reactInInitialize(to event: Event, at now: Instant) -> [Action] {
    switch event {
    case .startup where priority == .addressOwner: return becomeActive(because: .addressOwner, at: now)  // FSM-1
    case .startup: return listen(because: .startup, at: now)  // FSM-2
    case .resume: return becomeActive(because: .resumption, at: now)
    case .priorityChanged(let new): priority = new
    case .resign: priority = .least
    case .reconfigured(let new): configuration = new
    case .shutdown, .deadline, .stalled, .advertisement, .member, .addressConflict, .refresh, .answered, .awake,
      .leaseEnded, .vote:
      break
    }
    return []
  }

  private mutating func react(to event: Event, _ backup: inout BackupState, at now: Instant) -> [Action] {
    switch event {
    case .shutdown(let blocker): return become(.initialize, because: .blocker(blocker))  // FSM-3
    case .deadline: return checkTimers(&backup, at: now)
    case .member(let report): return backupHears(report, &backup, at: now)
    case .vote(let verdict): return accept(verdict, at: now)
    case .advertisement(let received): backupHears(received, &backup, at: now)
    case .stalled: listenAgain(&backup, at: now)
    case .answered: awaitLeaseEnd(&backup, at: now)
    // Every moment from now on is an outage, so this node does not wait for Active_Down_Timer.
    case .leaseEnded(let delay): backup.activeDownTimer = min(backup.activeDownTimer, now + delay)
    case .priorityChanged(let priority): adopt(priority, &backup)
    case .resign: adopt(.least, &backup)
    case .reconfigured(let new): reconfigure(to: new, &backup, at: now)
    case .startup, .resume, .addressConflict, .refresh, .awake: break
    }
    return []
  }

  private mutating func react(to event: Event, _ active: inout ActiveState, at now: Instant) -> [Action] {
    switch event {
    case .shutdown(let blocker): shutDown(for: blocker, &active, at: now)  // FSM-8
    case .deadline: checkTimers(&active, at: now)
    case .advertisement(let received): activeHears(received, &active, at: now)
    case .member(let report): activeHears(report, &active, at: now)
    case .vote(let verdict): accept(verdict, at: now)
    case .priorityChanged(let priority): contend(with: priority, &active, at: now)
    case .resign: resign(&active, at: now)
    case .reconfigured(let new): reconfigure(to: new, &active, at: now)
    case .startup: active.pendingRelease == nil ? [] : stay(&active, at: now)
    case .addressConflict: handleClaim(&active, at: now)
    case .refresh: refreshNow(&active, at: now)
    case .resume, .answered, .leaseEnded, .stalled, .awake: []
    }
  }
}

// MARK: - Shared by all states

extension VirtualRouter {
  /// Becomes a Backup that waits for any Active Router.
  mutating func listen(because reason: Transition.Reason, at now: Instant) -> [Action] {
    let backup = BackupState(
      began: now, activeDownTimer: now + activeDownInterval(configuration.interval),
      activeAdverInterval: configuration.interval, expectation: .silence)
    return become(.backup(backup), because: reason)
  }

  mutating func become(_ next: State, because reason: Transition.Reason) -> [Action] {
    let transition = Transition(from: state.name, to: next.name, reason: reason)
    state = next
    return [.transition(transition)]
  }

  func advertise(_ priority: AdvertisedPriority) -> [Action] {
    advertisements(priority).map { .sendAdvertisement($0, to: .everyone) }
  }

  /// What this node tells members about itself; nil if it does not participate. Also nil if its advertisement timer is late by half
  /// an interval: it may be unable to renew the lease too, and must not keep other nodes from taking over.
  public func role(at now: Instant) -> MemberRole? {
    switch state {
    case .initialize: nil
    case .backup: .backup(priority)
    case .active(let active):
      active.pendingRelease != nil || now - active.adverTimer < configuration.interval.duration / 2
        ? .active(active.isLeaving ? .releasing : .contending(priority)) : nil
    }
  }

  func advertisements(_ priority: AdvertisedPriority) -> [Advertisement] {
    configuration.families.map { family in
      Advertisement(
        version: configuration.version, vrid: configuration.vrid, priority: priority, interval: configuration.interval,
        addresses: family.advertisedAddresses, password: configuration.password)
    }
  }
}
