// Compares the node's desired state with the kernel's addresses and routes, and applies the difference. The daemon runs
// the reconciler on the address thread, and the simulator runs it on simulated kernels.
//
// The reconciler acts only when it receives a desired state. It does not react to interface changes by itself, because
// the node must first decide whether it still wants the addresses.
//
// A "holding" is the addresses and routes of one virtual router, and a "place" is one address on one interface. To
// "adopt" is to take over a copy of an address that an admin has added. A "source repair" removes an address and adds
// it again, so that the kernel stops using it as the source of the host's own connections.

import NetworkTypes
import RouterTypes
import VRRP

/// What the reconciler needs of a host. Each function is one exchange with the kernel, and returns a result for each
/// address.
public protocol AddressKernel {
  typealias Results = [Result<Void, HostNetworkFailure>]

  var now: Instant { get }
  /// Prepares for addresses that this host begins or ceases to hold: the rules for connections must be in place before
  /// an address moves.
  mutating func prepare(removing: [AddressPlacement], installing: [AddressPlacement])
  /// Adds addresses to their interfaces.
  ///
  /// - Parameter lease: whole seconds; nil for no limit.
  mutating func install(_ places: [AddressPlacement], lease: Duration?) -> Results
  mutating func renew(_ places: [AddressPlacement], lease: Duration?) -> Results
  mutating func remove(_ places: [AddressPlacement]) -> Results
  /// - Returns: An error for each route that could not be removed or installed. A missing route counts as removed.
  mutating func changeRoutes(removing: [Route], installing: [Route], lease: Duration?) -> [HostNetworkFailure]
  mutating func announce(_ address: IPAddress, at hardwareAddress: MACAddress, on interface: NetworkInterface)
}

/// Installs, renews, and removes addresses and routes so that the kernel matches a ``DesiredState``.
public struct Reconciler: Sendable {
  private var interfaces: [NetworkInterface] = []
  /// The kernel's last report, with the changes that were made since.
  private var present = AddressTable([])
  /// The interfaces on which a virtual IPv4 address has become the primary one, so that the kernel wrongly uses it as
  /// the source of the host's own connections.
  private var sourceInterfaces: Set<Int> = []
  private var lastSourceRepair: Instant?
  /// The desired addresses that have been in the kernel, and former ones whose removal has failed. This set
  /// distinguishes a repair from a first installation, and this vipd's addresses from an earlier one's leftovers.
  private var served: Set<AddressPlacement> = []
  /// The addresses that were passed to ``AddressKernel/prepare(removing:installing:)`` for installation, and not yet
  /// for removal.
  private var prepared: Set<AddressPlacement> = []
  private var leases: [VRID: Lease] = [:]
  /// The routes that the kernel may have; nil at the start.
  private var routes: [Route]?

  private static let minSourceRepairInterval = Duration.seconds(1)

  private struct Lease {
    /// The ``DesiredState/Holding/end`` for which the lease was started.
    var end: Instant?
    /// When the kernel removes the addresses; nil if they have no lease.
    var expiry: Instant?
  }

  /// The addresses to install and to renew for one holding, and the lease to give them.
  private struct Step {
    var holding: DesiredState.Holding
    var lease: Duration?
    var missing: [AddressPlacement]
    var renewed: [AddressPlacement]
  }

  public init() {}

  /// Replaces the reconciler's view of the kernel's links and addresses.
  public mutating func updateInterfaces(_ interfaces: [NetworkInterface]) {
    self.interfaces = interfaces
    present = AddressTable(interfaces)
    sourceInterfaces = Set(interfaces.filter(\.sendsFromVirtualAddress).map(\.index))
  }

  /// Makes the kernel match the desired state. Removals come first, and routes last. Errors are in the report.
  public mutating func reconcile(_ desired: DesiredState, on kernel: inout some AddressKernel) -> KernelReport {
    var report = KernelReport(number: desired.number)
    let places = Set(desired.holdings.lazy.flatMap(\.places))
    let sourceRepairs = removeAddresses(except: places, fileAddresses: desired.fileAddresses, on: &kernel, &report)
    for copy in desired.supersededCopies where present[copy]?.held.isOurs == false {
      remove([copy], on: &kernel, &report)
      present.forgetCopy(at: copy)
    }
    installAddresses(of: desired, sourceRepairs: Set(sourceRepairs), on: &kernel, &report)
    reconcileRoutes(desired, on: &kernel, &report)
    recordResult(of: desired, places: places, &report)
    return report
  }

  /// Removes the addresses that are no longer desired, and those that have become the host's source addresses.
  ///
  /// - Returns: The addresses that were removed for a source repair, and must be installed again.
  private mutating func removeAddresses(
    except places: Set<AddressPlacement>, fileAddresses: Set<IPAddress>, on kernel: inout some AddressKernel,
    _ report: inout KernelReport
  ) -> [AddressPlacement] {
    let unwanted = present.ours.filter { place in
      guard !places.contains(place) else { return false }
      return served.contains(place) || fileAddresses.contains(place.ip)
    }
    report.leftovers = unwanted.filter { !served.contains($0) }.map(\.address)
    let sourceRepairs = beginSourceRepairs(among: places, at: kernel.now)
    // Start from `prepared`, so that connection rules are also updated for addresses that the kernel has already
    // removed.
    let released = prepared.filter { !places.contains($0) }.sorted { $0.address < $1.address } + sourceRepairs
    if !released.isEmpty || !unwanted.isEmpty { kernel.prepare(removing: released, installing: []) }
    prepared.subtract(released)
    if !unwanted.isEmpty || !sourceRepairs.isEmpty { remove(unwanted + sourceRepairs, on: &kernel, &report) }
    return sourceRepairs
  }

  /// Installs the missing addresses, and renews the leases of the others.
  private mutating func installAddresses(
    of desired: DesiredState, sourceRepairs: Set<AddressPlacement>, on kernel: inout some AddressKernel,
    _ report: inout KernelReport
  ) {
    for holding in desired.holdings where holding.adopts && leases[holding.vrid] == nil {
      adopt(holding, on: &kernel, &report)
    }
    let steps = desired.holdings.compactMap { holding in step(for: holding, at: kernel.now) }
    for step in steps { reportRepair(step, sourceRepairs: sourceRepairs, &report, at: kernel.now) }
    // Addresses inherited from an earlier vipd need no installation, but their connection rules must still be prepared.
    let inherited = desired.holdings.flatMap(\.places).filter { !prepared.contains($0) && present.has($0) }
    let taken = steps.flatMap(\.missing) + inherited
    if !taken.isEmpty { kernel.prepare(removing: [], installing: taken) }
    prepared.formUnion(taken)
    for lease in Set(steps.map(\.lease)).sorted(by: { $0 ?? .zero < $1 ?? .zero }) {
      perform(steps.filter { $0.lease == lease }, lease: lease, on: &kernel, &report)
    }
  }

  /// Records which addresses the kernel has now, and adds that result to the report.
  private mutating func recordResult(
    of desired: DesiredState, places: Set<AddressPlacement>, _ report: inout KernelReport
  ) {
    let stillServed = served.filter { places.contains($0) || present.has($0) }
    served = stillServed.union(places.filter { present[$0] != nil })
    let vrids = Set(desired.holdings.map(\.vrid))
    leases = leases.filter { vrid, _ in vrids.contains(vrid) }
    for holding in desired.holdings where holding.places.allSatisfy({ present[$0] != nil }) {
      report.installed.insert(holding.vrid)
    }
    report.leaseEnd = leases.values.compactMap(\.expiry).min()
    if !sourceInterfaces.isEmpty, places.contains(where: isSource) { report.isComplete = false }
  }

  /// Sends announcements. This host's own hardware address is announced only for an address that the kernel has.
  public func announce(_ announcements: [Announcement], on kernel: inout some AddressKernel) {
    for announcement in announcements {
      guard let interface = interfaces.first(where: { $0.index == announcement.interfaceIndex }) else { continue }
      let own = present.holds(announcement.address, on: interface.index) ? interface.hardwareAddress : nil
      guard let hardwareAddress = announcement.hardwareAddress ?? own else { continue }
      kernel.announce(announcement.address, at: hardwareAddress, on: interface)
    }
  }

  // MARK: Addresses

  /// Takes over addresses that an admin has added, by treating them as missing. Installing them over the existing
  /// copies marks them as vipd's and gives them a lease. Only a copy with another prefix length is removed first.
  private mutating func adopt(
    _ holding: DesiredState.Holding, on kernel: inout some AddressKernel, _ report: inout KernelReport
  ) {
    guard step(for: holding, at: kernel.now) != nil else { return }
    for place in holding.places {
      // Leave a copy alone if it has a lifetime (it belongs to a DHCP client) or is on lo (it belongs to a load
      // balancer).
      guard let copy = present[place]?.held, !copy.isOurs, !copy.isLeased,
        interfaces.contains(where: { $0.index == place.interfaceIndex && !$0.isLocalOnly })
      else { continue }
      if copy.address.prefixLength != place.address.prefixLength {
        remove([AddressPlacement(address: copy.address, interfaceIndex: place.interfaceIndex)], on: &kernel, &report)
      }
      present.forgetCopy(at: place)
    }
  }

  /// Plans the work for one holding. Returns nil if there is nothing to do, or if the holding ends in less than a
  /// second, the shortest possible lease. An address that an admin has added counts as present, unless it was adopted.
  private func step(for holding: DesiredState.Holding, at now: Instant) -> Step? {
    let lease = holding.end.flatMap { end in Self.lease(until: end, at: now) }
    guard lease != nil || holding.end == nil else { return nil }
    let missing = holding.places.filter { present[$0] == nil }
    let current = leases[holding.vrid]
    let isRenewal = current == nil || current?.end != holding.end
    guard isRenewal || !missing.isEmpty else { return nil }
    return Step(holding: holding, lease: lease, missing: missing, renewed: holding.places.filter(present.has))
  }

  /// Whether the kernel's lease is over. A lease that this reconciler has not started counts as over.
  private func hasLeaseExpired(of vrid: VRID, at now: Instant) -> Bool {
    guard let lease = leases[vrid] else { return true }
    return lease.expiry.isDue(at: now)
  }

  private func reportRepair(
    _ step: Step, sourceRepairs: Set<AddressPlacement>, _ report: inout KernelReport, at now: Instant
  ) {
    let lost = step.missing.filter { served.contains($0) && !sourceRepairs.contains($0) }.map(\.address)
    let hasExpired = hasLeaseExpired(of: step.holding.vrid, at: now)
    if !lost.isEmpty {
      report.outcomes[step.holding.vrid, default: .init()].repair = hasExpired ? .expired(lost) : .removed(lost)
    } else if step.missing.contains(where: sourceRepairs.contains) {
      report.outcomes[step.holding.vrid, default: .init()].repair = .becameSource
    }
  }

  /// Performs all steps with the same lease together, so that hundreds of virtual routers need only two exchanges with
  /// the kernel.
  private mutating func perform(
    _ steps: [Step], lease: Duration?, on kernel: inout some AddressKernel, _ report: inout KernelReport
  ) {
    let expiry = lease.map { kernel.now + $0 }
    let missing = steps.flatMap(\.missing)
    let renewed = steps.flatMap(\.renewed)
    var results = (missing.isEmpty ? [] : kernel.install(missing, lease: lease))[...]
    var renewals = (renewed.isEmpty ? [] : kernel.renew(renewed, lease: lease))[...]
    for step in steps {
      var refusals: [IPAddress: String] = [:]
      for place in step.missing {
        if let failure = results.popFirst()?.failure {
          refusals[place.ip] = failure.description
        } else {
          present.add(place)
        }
      }
      var failures: [(IPAddress, HostNetworkFailure)] = []
      for place in step.renewed {
        if let failure = renewals.popFirst()?.failure { failures.append((place.ip, failure)) }
      }
      report.failures += failures.map { _, failure in failure }
      if failures.isEmpty {
        leases[step.holding.vrid] = Lease(end: step.holding.end, expiry: expiry)
      } else if let end = leases[step.holding.vrid]?.expiry, end <= kernel.now + Timing.renewal {
        // The lease would expire before the next attempt, so treat the failed renewal like a rejected address.
        for (address, failure) in failures { refusals[address] = failure.description }
      }
      if !step.missing.isEmpty || !refusals.isEmpty {
        report.outcomes[step.holding.vrid, default: .init()].refusals = refusals
      }
    }
  }

  /// The longest lease that expires no later than `end`. The kernel counts whole seconds, so this is nil if less than a
  /// second remains.
  private static func lease(until end: Instant, at now: Instant) -> Duration? {
    let remaining = end - now
    guard remaining >= .seconds(1) else { return nil }
    return .seconds(remaining.components.seconds)
  }

  private mutating func remove(
    _ places: [AddressPlacement], on kernel: inout some AddressKernel, _ report: inout KernelReport
  ) {
    var removed: Set<AddressPlacement> = []
    for (place, result) in zip(places, kernel.remove(places)) {
      guard let failure = result.failure else {
        removed.insert(place)
        continue
      }
      report.failures.append(failure)
      report.isComplete = false
    }
    present.remove(removed)
  }

  /// Returns the virtual addresses to remove and install again, so that the host's own address becomes the source
  /// address again.
  ///
  /// The result has all IPv4 virtual addresses of an affected interface, because the kernel would otherwise promote the
  /// next one. This happens at most once a second, because another program may cause the problem repeatedly.
  private mutating func beginSourceRepairs(among places: Set<AddressPlacement>, at now: Instant) -> [AddressPlacement] {
    guard !sourceInterfaces.isEmpty else { return [] }
    if let lastSourceRepair, now - lastSourceRepair < Self.minSourceRepairInterval { return [] }
    let sourceRepairs = present.ours.filter { place in places.contains(place) && isSource(place) }
    if !sourceRepairs.isEmpty {
      lastSourceRepair = now
      sourceInterfaces = []
    }
    return sourceRepairs
  }

  private func isSource(_ place: AddressPlacement) -> Bool {
    place.address.family == .ipv4 && sourceInterfaces.contains(place.interfaceIndex)
  }

  // MARK: Routes

  /// Removes the routes that are no longer desired, and installs all desired ones.
  ///
  /// The kernel removes IPv4 routes without a notification if their address or link goes, and a host may have a million
  /// routes. So they are neither watched nor listed. They are installed each time, which changes nothing if they are
  /// there.
  private mutating func reconcileRoutes(
    _ desired: DesiredState, on kernel: inout some AddressKernel, _ report: inout KernelReport
  ) {
    let all = desired.holdings.flatMap(\.routes)
    let wanted = Set(all)
    let unwanted = (routes ?? desired.fileRoutes).filter { !wanted.contains($0) }
    routes = all
    let removalFailures = unwanted.isEmpty ? [] : kernel.changeRoutes(removing: unwanted, installing: [], lease: nil)
    if !removalFailures.isEmpty {
      routes = all + unwanted
      report.failures += removalFailures
      report.isComplete = false
    }
    for holding in desired.holdings where !holding.routes.isEmpty {
      // The kernel expires routes on time, unlike addresses, so a route's lease can include the slack for late expiry.
      let lease = holding.end.flatMap { end in Self.lease(until: end + Timing.addressExpirySlack, at: kernel.now) }
      guard lease != nil || holding.end == nil else { continue }
      // An IPv6 route outlives its source address, but loses the source. Adding the route again does not restore that.
      let wasRepaired = report.outcomes[holding.vrid]?.repair != nil
      let stale = wasRepaired ? holding.routes.filter { $0.source?.family == .ipv6 } : []
      let failures = kernel.changeRoutes(removing: stale, installing: holding.routes, lease: lease)
      report.outcomes[holding.vrid, default: .init()].routeFailures = failures.map(\.description)
    }
  }
}

extension NetworkInterface {
  /// Whether the kernel uses one of vipd's addresses as the source of the host's own connections.
  ///
  /// IPv4 only: the first address of a network is its source address, regardless of its lifetime. A virtual address
  /// becomes the first one if the host's own address is removed and added again (DHCP, `nmcli up`), or is added later.
  fileprivate var sendsFromVirtualAddress: Bool {
    var host = self
    host.addresses.removeAll(where: \.isOurs)
    return addresses.contains { held in
      held.isOurs && held.address.family == .ipv4 && !held.isSecondary && host.hostAddress(covering: held.ip) != nil
    }
  }
}

extension Result {
  fileprivate var failure: Failure? {
    guard case .failure(let failure) = self else { return nil }
    return failure
  }
}
