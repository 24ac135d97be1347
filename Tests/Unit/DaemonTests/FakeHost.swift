import CLinux
import Configuration
import ControlAPI
import Dispatch
import Failover
import Glibc
import HostTools
import LinuxNetwork
import Logging
import NetworkTypes
import Repository
import Synchronization
import Testing
import VRRP
import Watches

@testable import Daemon

/// What a driver did to its network, in order.
enum HostCall: Equatable, Sendable {
  case sent(AdvertisedPriority, to: IPAddress)
  case installed([String])
  case removed([String])
  case frame(on: Int)
}

/// A simulated host network, and a bench that runs a driver with it.
final class FakeHost: HostNetwork, @unchecked Sendable {
  // The lock protects all state, because the bench's thread and the loop's thread both use it.
  private let state: Mutex<State>
  private let arrivals = eventfd(0, CInt(EFD_NONBLOCK))
  private let changes = eventfd(0, CInt(EFD_NONBLOCK))
  private let claims = eventfd(0, CInt(EFD_NONBLOCK))

  private struct State {
    var interfaces: [NetworkInterface]
    var waiting: [ReceivedDatagram] = []
    var rejected: [ReceivedDatagram] = []
    var calls: [HostCall] = []
    var sources: Set<IPAddress> = []
    var forms: [IPAddress: ChecksumForm] = [:]
    var installFailure: HostNetworkFailure?
    var sendFailure: HostNetworkFailure?
    var filter: ReceptionFilter?
    var envelopeFilterAttempts: [EnvelopeFilter] = []
    var envelopeFilterFailure: HostNetworkFailure?
    var claims: [ReceivedFrame] = []
    var watched: [[WatchedAddress]] = []
    var probes = 0
    var memberships: Set<GroupMembership> = []
    var sampledMemberships: Set<GroupMembership> = []
    var membershipFailure: HostNetworkFailure?
    var renewalCount = 0
  }

  init(_ interfaces: [NetworkInterface]) { state = Mutex(State(interfaces: interfaces)) }

  deinit {
    close(arrivals)
    close(changes)
    close(claims)
  }

  // Used by the bench:

  var calls: [HostCall] { state.withLock { $0.calls } }
  /// The calls of the thread for addresses. On a slow machine, periodic advertisements come in between them.
  var kernelCalls: [HostCall] {
    calls.filter { call in
      if case .sent = call { false } else { true }
    }
  }
  /// The checksum form of the last advertisement to each destination, since `clearCalls()`.
  var checksumForms: [IPAddress: ChecksumForm] { state.withLock { $0.forms } }
  /// The source addresses of all advertisements.
  var sources: Set<IPAddress> { state.withLock { $0.sources } }
  var filter: ReceptionFilter? { state.withLock { $0.filter } }
  var memberships: Set<GroupMembership> { state.withLock { $0.memberships } }
  var sampledMemberships: Set<GroupMembership> { state.withLock { $0.sampledMemberships } }
  func failJoining(_ failure: HostNetworkFailure?) { state.withLock { $0.membershipFailure = failure } }
  func clearCalls() {
    state.withLock {
      $0.calls = []
      $0.forms = [:]
    }
  }

  func deliver(_ datagram: ReceivedDatagram) {
    state.withLock { $0.waiting.append(datagram) }
    eventfd_write(arrivals, 1)
  }

  /// Delivers a packet that the kernel's filter has rejected.
  func reject(_ datagram: ReceivedDatagram) { state.withLock { $0.rejected.append(datagram) } }

  /// The addresses that the driver watched, after each change.
  var watched: [[WatchedAddress]] { state.withLock { $0.watched } }

  /// Frames from other hosts that the driver has not read yet.
  var claimsWaiting: Int { state.withLock { $0.claims.count } }

  func claim(_ frames: [ReceivedFrame]) {
    state.withLock { $0.claims += frames }
    eventfd_write(claims, 1)
  }

  func failInstalling(_ failure: HostNetworkFailure?) { state.withLock { $0.installFailure = failure } }

  var envelopeFilterAttempts: [EnvelopeFilter] { state.withLock { $0.envelopeFilterAttempts } }

  func failEnvelopeFilter(_ failure: HostNetworkFailure?) { state.withLock { $0.envelopeFilterFailure = failure } }

  func failSending(_ failure: HostNetworkFailure?) { state.withLock { $0.sendFailure = failure } }

  func change(_ edit: (inout [NetworkInterface]) -> Void) {
    state.withLock { edit(&$0.interfaces) }
    eventfd_write(changes, 1)
  }

  // Used by the driver:

  var receptionDescriptors: [CInt] { [arrivals] }
  var changeDescriptor: CInt { changes }

  func nextDatagram(from descriptor: CInt?) -> ReceivedDatagram? {
    state.withLock { Self.takeFirst(of: &$0.waiting, signaledBy: arrivals) }
  }

  /// Like a socket, the descriptor stays readable until its queue is empty. The driver may stop reading before that.
  private static func takeFirst<Packet: Sendable>(of queue: inout [Packet], signaledBy descriptor: CInt) -> Packet? {
    if !queue.isEmpty { return queue.removeFirst() }
    var count: eventfd_t = 0
    eventfd_read(descriptor, &count)
    return nil
  }

  func nextRejectedDatagram() -> ReceivedDatagram? {
    state.withLock { $0.rejected.isEmpty ? nil : $0.rejected.removeFirst() }
  }

  var unsampledRejections: UInt64 { 0 }

  func setReceptionFilter(_ filter: ReceptionFilter) { state.withLock { $0.filter = filter } }

  func setMemberships(
    _ wanted: Set<GroupMembership>, sampled: Set<GroupMembership>
  ) -> [GroupMembership: HostNetworkFailure] {
    state.withLock {
      $0.memberships = wanted
      $0.sampledMemberships = sampled
      return $0.membershipFailure.map { failure in Dictionary(uniqueKeysWithValues: wanted.map { ($0, failure) }) }
        ?? [:]
    }
  }

  func send(
    _ payload: [UInt8], from source: IPAddress, to destination: IPAddress, interfaceIndex: Int
  ) throws(HostNetworkFailure) {
    if let failure = state.withLock({ $0.sendFailure }) { throw failure }
    guard let decoded = try? Advertisement.decode(payload, source: source, destination: destination) else {
      Issue.record("the node sent a malformed advertisement: \(payload)")
      return
    }
    state.withLock {
      $0.sources.insert(source)
      $0.forms[destination] = decoded.checksumForm
    }
    state.withLock { $0.calls.append(.sent(decoded.advertisement.priority, to: destination)) }
  }

  func interfaces() -> [NetworkInterface] { state.withLock { $0.interfaces } }
  func receivedPackets() -> [Int: UInt64] { [:] }
  func nextHopToDistantHosts(_ family: IPFamily, from source: IPAddress?) -> NextHop? { nil }
  func isOnLink(defaultGateway: IPAddress, from source: IPAddress?) -> Bool { false }

  func drainChanges() -> LinuxHost.Change? {
    var count: eventfd_t = 0
    return eventfd_read(changes, &count) == 0 ? .interfaces : nil
  }

  func renew(_ placements: [AddressPlacement], lease: Duration?) -> [Result<Void, HostNetworkFailure>] {
    state.withLock { $0.renewalCount += 1 }
    return placements.map { _ in .success(()) }
  }

  func install(_ placements: [AddressPlacement], lease: Duration?) -> [Result<Void, HostNetworkFailure>] {
    defer { eventfd_write(changes, 1) }
    return state.withLock { state in
      if let installFailure = state.installFailure { return placements.map { _ in .failure(installFailure) } }
      state.calls.append(.installed(placements.map(\.address.description)))
      for placement in placements {
        guard let index = state.interfaces.firstIndex(where: { $0.index == placement.interfaceIndex }) else { continue }
        let network = placement.address
        let isSecondary = state.interfaces[index].addresses.contains {
          $0.address.prefixLength == network.prefixLength && network.network(contains: $0.address.ip)
        }
        state.interfaces[index].addresses.append(
          HeldAddress(address: placement.address, isOurs: true, isSecondary: isSecondary))
      }
      return placements.map { _ in .success(()) }
    }
  }

  func remove(_ placements: [AddressPlacement]) -> [Result<Void, HostNetworkFailure>] {
    guard !placements.isEmpty else { return [] }
    defer { eventfd_write(changes, 1) }
    return state.withLock { state in
      state.calls.append(.removed(placements.map(\.address.description)))
      for placement in placements {
        guard let index = state.interfaces.firstIndex(where: { $0.index == placement.interfaceIndex }) else { continue }
        state.interfaces[index].addresses.removeAll { $0.address == placement.address }
      }
      return placements.map { _ in .success(()) }
    }
  }

  /// Number of address probes that the driver has sent. They are not in `calls`, because they change nothing.
  var probes: Int { state.withLock { $0.probes } }

  /// No other host is on this network.
  func findConflicts(_ searches: [AddressSearch]) -> [AddressSearch.Conflict] { [] }

  func sendFrame(_ frame: [UInt8], interfaceIndex: Int) {
    // An ordinary ARP request claims its source too, but asks for another address.
    let isRequest = frame[12...13] == [8, 6] && frame[28..<32] != frame[38..<42]
    let claims = (try? NeighborClaim.decode(frame)) != nil && !isRequest
    guard claims else { return state.withLock { $0.probes += 1 } }
    state.withLock { $0.calls.append(.frame(on: interfaceIndex)) }
  }

  var frameDescriptors: [CInt] { [claims] }

  func watchNeighbors(for addresses: [WatchedAddress]) { state.withLock { $0.watched.append(addresses) } }

  // No other node runs vipd.
  var envelopeDescriptors: [CInt] { [] }
  var droppedEnvelopes: Int { 0 }
  func nextEnvelope(from descriptor: CInt?) -> ReceivedEnvelope? { nil }
  func openEnvelopePort(_ port: EnvelopePort) {}
  func setEnvelopeFilter(_ filter: EnvelopeFilter) throws(HostNetworkFailure) {
    state.withLock { $0.envelopeFilterAttempts.append(filter) }
    if let failure = state.withLock({ $0.envelopeFilterFailure }) { throw failure }
  }
  func send(_ envelope: OutgoingEnvelope) -> Bool { true }

  func nextFrame() -> ReceivedFrame? { state.withLock { Self.takeFirst(of: &$0.claims, signaledBy: claims) } }

  func changeRoutes(removing old: [Route], installing new: [Route], lease: Duration?) -> [HostNetworkFailure] { [] }

  func forgetUnresolvedNeighbors(on interfaces: Set<Int>) {}

  func isIPv6Router(interface: String) -> Bool { false }
}

/// A driver with its own loop and thread.
final class Harness: Sendable {
  let host: FakeHost
  let loop: EpollLoop
  private let hasEnded = DispatchSemaphore(value: 0)
  let runningNode: RunningNode
  let file: String

  /// This node is 10.0.0.1. Its peers are 10.0.0.2 and 10.0.0.3.
  static let eth0 = NetworkInterface(
    index: 2, name: "eth0", hardwareAddress: MACAddress(bytes: [2, 0, 0, 0, 0, 1]), isUp: true,
    addresses: [held("10.0.0.1/24")])

  static func held(_ text: String, isOurs: Bool = false) -> HeldAddress {
    let address = InterfaceAddress(text)!
    // Addresses that vipd installed come after the host's own.
    return HeldAddress(address: address, isOurs: isOurs, isSecondary: isOurs && address.family == .ipv4)
  }

  static func clusterFile(
    interval: String = "500ms", priorities: [Int] = [200, 150, 100], addresses: String = "[10.0.0.9/24]",
    keys: [String] = [], more: String = ""
  ) -> String {
    """
    cluster: bench
    nodes:
      - {name: n1, address: [10.0.0.1, "fd00::1"], priority: \(priorities[0])}
      - {name: n2, address: [10.0.0.2, "fd00::2"], priority: \(priorities[1])}
      - {name: n3, address: [10.0.0.3, "fd00::3"], priority: \(priorities[2])}
    virtual_routers:
      - name: ingress
        vrid: 12
        addresses: \(addresses)
        interval: \(interval)
        # No other host answers here, so the node would otherwise advertise priority 1.
        preempt: true
    \(keys.map { "    \($0)" }.joined(separator: "\n"))
    \(more)
    """
  }

  init(
    _ text: String = clusterFile(), interfaces: [NetworkInterface] = [eth0], storage: (any StateStorage)? = EmptyDisk(),
    watchdog: Watchdog? = nil, beforeStart: (FakeHost) -> Void = { _ in },
    adjust: (inout RunningNode.Setup) throws -> Void = { _ in }
  ) throws {
    file = Self.temporaryFile(text)
    host = FakeHost(interfaces)
    beforeStart(host)
    loop = try EpollLoop()
    var logger = Logger(label: "bench") { _ in SwiftLogNoOpLogHandler() }
    logger.logLevel = .critical
    let source = ClusterSource(file: file, keyPaths: ["\(Repository.root)/Tests/Unit/DaemonTests/example-key"])
    var setup = RunningNode.Setup(
      source: source, configuration: try LoadedConfiguration(source), node: NodeName("n1")!, version: "test",
      logger: logger, connect: { Self.startHelper($0, source) }, controlSocket: "/nonexistent", storage: storage,
      watchdog: watchdog)
    try adjust(&setup)
    runningNode = try RunningNode(setup, loop: loop, host: host)
    let runningNode = runningNode
    let loop = loop
    loop.execute { runningNode.assumeIsolated { try? $0.start() } }
    DispatchQueue(label: "vrrp").async { [hasEnded] in
      loop.run()
      // As vipd does before it exits. The helpers' jobs would keep the node and its descriptors alive.
      let helpers = runningNode.assumeIsolated { $0.helpers }
      Task { for helper in helpers { await helper.finish() } }
      hasEnded.signal()
    }
  }

  deinit { unlink(file) }

  /// Writes a new file, and returns its path. The caller removes it.
  static func temporaryFile(_ text: String) -> String {
    var template = Array("/tmp/vipd-bench-XXXXXX".utf8CString)
    close(mkstemp(&template))
    let path = String(decoding: template.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
    write(text, to: path)
    return path
  }

  /// A helper on a thread of this process.
  static func startHelper(_ kind: HelperKind, _ source: ClusterSource) -> CInt {
    let ends = socketPair()
    HostThread.run { [socket = ends[1]] in
      var helper = Helper(kind, source: source, socket: socket)
      helper.run()
    }
    return ends[0]
  }

  /// Waits until the node is Active and has announced its addresses, which another thread installs.
  func becomesActive(sourceLocation: SourceLocation = #_sourceLocation) async throws {
    try await eventually("Active, with its addresses", sourceLocation: sourceLocation) {
      host.calls.contains(.frame(on: 2))
    }
  }

  /// Waits for the last programs too. The driver cannot be asked about them: it answers nothing after its loop has
  /// ended.
  func endAndWait() async throws {
    await end()
    try await eventually("the driver has ended") { isOver }
  }

  private var isOver: Bool { hasEnded.wait(timeout: .now()) == .success }

  func end() async { await runningNode.stop(because: "the test is over") }

  func rewriteFile(_ text: String) { Self.write(text, to: file) }

  static func write(_ text: String, to path: String) {
    let descriptor = open(path, O_WRONLY | O_TRUNC)
    let bytes = Array(text.utf8)
    _ = Glibc.write(descriptor, bytes, bytes.count)
    close(descriptor)
  }

  /// Delivers an advertisement from a peer.
  func hear(
    from source: String, priority: AdvertisedPriority, hopLimit: UInt8 = 255, interfaceIndex: Int = 2,
    centiseconds: Int = 1, corrupt: Bool = false, filtered: Bool = false, to destination: String = "10.0.0.1",
    addresses: [String] = ["10.0.0.9"], version: VRRPVersion = .v3, password: String? = nil,
    checksum: ChecksumForm = .pseudoHeader
  ) {
    let from = IPAddress(source)!
    let to = IPAddress(destination)!
    let advertisement = Advertisement(
      version: version, vrid: VRID(rawValue: 12)!, priority: priority,
      interval: AdvertisementInterval(centiseconds: centiseconds)!, addresses: addresses.map { IPAddress($0)! },
      password: password.flatMap { SimplePassword($0) })
    var payload = advertisement.encode(from: from, to: to, checksum: checksum)
    if corrupt { payload[6] ^= 0xff }
    let datagram = ReceivedDatagram(
      payload: payload, source: from, destination: to, hopLimit: hopLimit, interfaceIndex: interfaceIndex)
    if filtered { host.reject(datagram) } else { host.deliver(datagram) }
  }
}

/// Both ends of a connection between vipd and a helper.
func socketPair() -> [CInt] {
  var ends: [CInt] = [0, 0]
  socketpair(AF_UNIX, CInt(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends)
  return ends
}

/// Waits until `condition` holds. Fails the test after the time limit.
func eventually(
  _ what: Comment, within limit: Duration = .seconds(30), sourceLocation: SourceLocation = #_sourceLocation,
  _ condition: () async throws -> Bool
) async throws {
  let deadline = ContinuousClock.now + limit
  while try await !condition() {
    guard ContinuousClock.now < deadline else {
      Issue.record("timed out: \(what)", sourceLocation: sourceLocation)
      return
    }
    try await Task.sleep(for: .milliseconds(2))
  }
}

extension RunningNode {
  var node: Node { context.driver.node }
  var savedState: SavedState { context.store.state }
}

/// A disk that has no earlier state, and accepts each write.
struct EmptyDisk: StateStorage {
  func load() -> SavedState? { nil }
  func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void) { completion(nil) }
}
