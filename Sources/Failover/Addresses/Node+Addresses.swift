// Keeps the host's virtual addresses correct: installs missing ones, even if another program removed them, and
// removes those that this node should not hold.

import NetworkTypes
import TextOutput
import VRRP

// MARK: - Installing and removing

extension Node {
  mutating func install(_ addresses: [VirtualAddress], of index: Int, at now: Instant) {
    guard let placement = routers[index].placement else { return }
    let places = addresses.compactMap { address -> PlacedAddress? in
      guard let interface = placement.carrying[address], unmanaged(address, routers[index]) == nil else { return nil }
      return PlacedAddress(address: address, place: address.placed(on: interface))
    }
    guard !places.isEmpty else { return }
    routers[index].installed.removeAll { old in places.contains { $0.address == old.address } }
    routers[index].installed += places
    guard let (change, lease) = leased(places, of: index, at: now) else { return }
    hasChangedAddresses = true
    output.append(.install(change, lease: lease))
  }

  /// Nil if the last majority is too old. The renewal after the next one installs the addresses.
  private func leased(_ addresses: [PlacedAddress], of index: Int, at now: Instant) -> (AddressChange, Duration?)? {
    let change = AddressChange(
      vrid: routers[index].vrid, places: addresses.map(\.place), leaseEnd: routers[index].majority?.leaseEnd)
    guard voting.contains(index) else { return (change, routers[index].core.configuration.lease) }
    return change.leaseEnd.flatMap { MajorityRule.lease(until: $0, at: now) }.map { (change, $0) }
  }

  /// Handles the result of an installation. If the kernel rejected an address, another node should hold the
  /// addresses for a while.
  mutating func installed(_ vrid: VRID, _ failures: [IPAddress: String], at now: Instant) {
    guard let index = index(of: vrid) else { return }
    guard !failures.isEmpty else {
      // If an earlier installation failed, its retry is still due.
      if routers[index].installFailure?.retry == nil { routers[index].installFailure = nil }
      return
    }
    for reason in failures.values.sorted() { logOccasionally(reason, at: now) }
    guard routers[index].isActive else { return }
    let pause = routers[index].installFailure.map { min($0.pause * 2, InstallFailure.longestPause) }
    let failure = InstallFailure(reasons: failures, pause: pause ?? InstallFailure.firstPause, now: now)
    routers[index].installFailure = failure
    publish(.address, failure.summary, about: index)
    setHostBlocker(of: index, at: now)
  }

  /// Renews the leases of all virtual routers together: each renewal makes the kernel check all addresses, and
  /// there may be hundreds.
  ///
  /// Not if another node may have taken over: a renewal would install the addresses again. The virtual router's own deadline, which
  /// is due, removes them.
  mutating func renewLeases(at now: Instant) {
    guard let requested = renewal else { return }
    renewal = nil
    for index in routers.indices where routers[index].isActive {
      if routers[index].core.mayHaveSuccessor(at: now), routers[index].core.hasOutlivedLease(at: now) { continue }
      routers[index].core.renewed(at: requested)
      if !voting.contains(index) { renewLease(of: index, at: now) }
    }
  }

  /// vipd ends, and the kernel serves for another lease.
  mutating func leaveToLease(_ index: Int, at now: Instant) {
    // A member that starts now waits as long as its own interval requires, which may be shorter.
    let (vrid, interval) = (routers[index].vrid, routers[index].configuration.interval)
    let isAnyFaster = members.contains { member in member.standings[vrid].map { $0.report.interval < interval } ?? false
    }
    renewLease(of: index, for: isAnyFaster ? .seconds(2) : nil, at: now)
    routers[index].installed = []
    // Its hellos must not say any longer that it has released them.
    routers[index].said = nil
    leaveRoutesToLease(index)
  }

  mutating func renewLease(of index: Int, for shorter: Duration? = nil, at now: Instant) {
    guard let (change, lease) = leased(routers[index].installed, of: index, at: now) else { return }
    output.append(.renew(change, lease: shorter ?? lease))
  }

  /// Removes the addresses that this node installed, except those that another virtual router has too.
  mutating func remove(_ addresses: [VirtualAddress], of index: Int) {
    let places = routers[index].installed.filter { addresses.contains($0.address) }.map(\.place)
    routers[index].installed.removeAll { addresses.contains($0.address) }
    removeUnused(places, of: routers[index].vrid)
  }

  mutating func remove(_ change: AddressChange) {
    hasChangedAddresses = true
    output.append(.remove(change))
  }

  private mutating func removeUnused(_ places: [AddressPlacement], of vrid: VRID) {
    let unused = places.filter { place in
      !routers.indices.contains { index in routers[index].installed.contains { $0.place == place } }
    }
    if !unused.isEmpty { remove(AddressChange(vrid: vrid, places: unused)) }
  }

  mutating func notRemoved(_ change: AddressChange, at now: Instant) {
    pendingRemovals.append(change)
    removalRetry = now + .seconds(1)
  }

  /// Tries again to remove addresses that the kernel failed to remove, unless they are needed again.
  mutating func retryRemovals() {
    for change in pendingRemovals { removeUnused(change.places, of: change.vrid) }
    pendingRemovals = []
  }
}

// MARK: - At the start

extension Node {
  /// Continues as the holder if the kernel still has the addresses of the previous vipd: no other node takes over before their lease
  /// ends.
  mutating func adoptAddresses() {
    for index in routers.indices where mayHold(index) {
      let configuration = routers[index].core.configuration
      guard let placement = routers[index].placement else { continue }
      let known = configuration.addresses.compactMap { address in
        placement.carrying[address].map { PlacedAddress(address: address, place: address.placed(on: $0)) }
      }.filter { present.ours.contains($0.place) }
      guard known.contains(where: { present.isLeased($0.place) }) else { continue }
      routers[index].installed = known
      routers[index].isResuming = true
      log(.notice, "\(configuration.name): continues as the holder")
    }
  }

  private func mayHold(_ index: Int) -> Bool {
    switch routers[index].hostBlocker {
    case nil, .groupJoinFailed: true
    case let blocker?: blocker.isLastResort
    }
  }

  /// After the start: removes adopted addresses of virtual routers that did not become Active.
  mutating func removeUnusedAdoptions() {
    for index in routers.indices where !routers[index].installed.isEmpty && !routers[index].isActive {
      remove(routers[index].installed.map(\.address), of: index)
    }
  }
}

// MARK: - Comparing with what the kernel has

extension Node {
  /// Installs missing addresses, and removes those that this node should not hold.
  mutating func repairAddresses(at now: Instant) {
    for index in routers.indices where routers[index].isActive && routers[index].ownAddressDeadline == nil {
      let carrying = routers[index].placement?.carrying ?? [:]
      let missing = routers[index].core.configuration.addresses.filter { address in
        // Without its interface an address cannot be installed; ``Placement`` handles that.
        carrying[address].map { present[address.address.address, on: $0.index] == nil } ?? false
      }
      if !missing.isEmpty { restore(missing, of: index, at: now) }
    }
    demoteSourceAddresses(at: now)
    removeStrays()
  }

  private mutating func restore(_ missing: [VirtualAddress], of index: Int, at now: Instant) {
    let name = routers[index].core.configuration.name
    let names = missing.map(\.address.description).joined(separator: ", ")
    let wasLate = routers[index].renewedLate.map { now - $0 < .seconds(5) } ?? false
    // Without a majority, a vipd that was started again has not renewed the lease.
    if voting.contains(index), routers[index].majority?.leaseEnd == nil { return }
    if wasLate || routers[index].core.hasOutlivedLease(at: now) {
      log(.warning, "\(name): the lease of \(names) expired while vipd was delayed; installing it again")
    } else {
      routers[index].losses.record(names, at: now)
      let count = routers[index].losses.recent.count
      let text = "\(name): another program removed \(names); installing it again"
      logOccasionally(text, at: now)
      let repetition = count >= AddressLosses.suspicious ? " (\(count) times within a minute)" : ""
      publish(.address, text + repetition, about: index)
    }
    reinstall(missing, of: index, at: now)
    // If other programs keep removing them, another node should hold them. Until it does, this node keeps installing them.
    if routers[index].losses.retreat != nil { setHostBlocker(of: index, at: now) }
  }

  /// What depends on the addresses may have gone with them.
  private mutating func reinstall(_ addresses: [VirtualAddress], of index: Int, at now: Instant) {
    install(addresses, of: index, at: now)
    announce(addresses, of: index)
    reviewRoutes(of: index, at: now)
    output.append(.repeatPrograms(routers[index].vrid, reason: "an address was installed again"))
  }

  /// Lets this node hold the addresses as usual again when the retreat is over.
  mutating func endRetreat(of index: Int, at now: Instant) {
    guard let end = routers[index].losses.retreat?.end, end <= now else { return }
    routers[index].losses.retreat = nil
    setHostBlocker(of: index, at: now)
  }

  /// Removes addresses with vipd's mark that this node should not hold.
  ///
  /// Later than at the start, an address with a lease is left alone: either another vipd on this host renews it, or it is gone soon.
  /// Docker may start the next container before it stops this one.
  mutating func removeStrays(isStart: Bool = false) {
    guard conditions.isStarted else { return }
    let expected = Set(
      routers.flatMap { $0.installed.map(\.place) } + pendingRemovals.flatMap(\.places))
    for stray in present.ours where !expected.contains(stray) && (isStart || !present.isLeased(stray)) {
      let router = routers.first { router in
        // Without a placement, it is not known on which interface a link-local address was.
        router.has(stray.address.address, on: stray.interfaceIndex)
          || router.placement == nil && router.configuration.addresses.contains { $0.address == stray.address }
      }
      // Addresses that are not in the file may belong to another vipd on this host.
      guard let router else {
        if isStart, !present.isLeased(stray) {
          log(
            .warning,
            "\(stray.address) was added by a vipd, has no lease, and is not in the cluster file"
              + " (unless another vipd on this host holds it, remove it with `ip address del`)")
        }
        continue
      }
      log(.warning, "removing \(stray.address): left over from a vipd that did not exit cleanly")
      remove(AddressChange(vrid: router.vrid, places: [stray]))
    }
  }
}

// MARK: - Addresses that vipd did not install

extension Node {
  /// Nil unless the host has the address although vipd did not install it.
  func unmanaged(_ address: VirtualAddress, _ router: Router) -> Problem? {
    guard let entry = present[address.address.address, on: router.placement?.carrying[address]?.index],
      !entry.held.isOurs
    else { return nil }
    return Problem(
      .unmanagedAddress,
      "\(entry.held.address) is on \(entry.interface), but was not added by vipd, which will not remove it",
      advice: "if it is a leftover, remove it")
  }

  /// The virtual addresses that this host has although vipd did not install them.
  package var unmanagedAddresses: [IPAddress] {
    routers.indices.flatMap { index in
      let addresses = routers[index].core.configuration.addresses
      return addresses.filter { unmanaged($0, routers[index]) != nil }.map(\.address.address)
    }
  }

  /// Stops renewing addresses that another program has replaced with its own, and leaves them there when this node yields.
  mutating func disownReplacedAddresses() {
    for index in routers.indices {
      let (present, installed) = (present, routers[index].installed)
      let remaining = installed.filter { !present.isReplaced($0.place) }
      if remaining.count < installed.count { routers[index].installed = remaining }
    }
  }

  /// Logs addresses that vipd did not install. A Backup with such an address is a second holder.
  mutating func warnOfUnmanagedAddresses(at now: Instant) {
    for index in routers.indices {
      for address in routers[index].core.configuration.addresses {
        if let problem = unmanaged(address, routers[index]) { logOccasionally(problem.sentence, at: now) }
      }
    }
  }

  /// Whether this host has the address, and the problem with it, if any.
  package func condition(of address: VirtualAddress, _ router: Router) -> (isInstalled: Bool, problem: Problem?) {
    let carrying = router.placement?.carrying[address]
    let isInstalled = present[address.address.address, on: carrying?.index] != nil
    var problem = unmanaged(address, router)
    if let failure = router.installFailure, failure.retry != nil, let reason = failure.reasons[address.address.address]
    {
      problem = Problem(.missingAddress, reason)
    } else if router.isActive, !isInstalled {
      problem = Problem(.missingAddress, "\(address.address) is not on \(carrying?.name ?? "any interface")")
    } else if problem == nil, let carrying {
      problem = outsider(address, on: carrying) ?? duplicate(address, of: router, on: carrying)
    }
    problem?.address = address.address.address.description
    return (isInstalled, problem)
  }

  /// A problem if two virtual routers have the same link-local address on one interface. The file alone may not show that.
  private func duplicate(_ virtual: VirtualAddress, of router: Router, on interface: NetworkInterface) -> Problem? {
    let address = virtual.address.address
    guard address.isLinkLocal, !router.isRemoved,
      router.configuration.families.contains(where: { $0.interface != nil }) || virtual.interface != nil,
      let other = routers.first(where: {
        $0.vrid != router.vrid && !$0.isRemoved && $0.has(address, on: interface.index)
      })
    else { return nil }
    return Problem(
      .clusterFile,
      "\(address) on \(interface.name) also belongs to \(other.configuration.name), so two nodes may hold it",
      advice: "remove one of them")
  }

  /// A problem if no interface is in the address's network, which is often a typing error. A host address (/32) has no network.
  private func outsider(_ address: VirtualAddress, on interface: NetworkInterface) -> Problem? {
    guard address.interface == nil, !address.address.address.isLinkLocal,
      address.address.prefixLength < address.address.family.addressBits,
      interface.hostAddress(covering: address.address.address) == nil,
      !address.address.sharesNetwork(with: interface.addresses.lazy.filter { !$0.isOurs }.map(\.address))
    else { return nil }
    return Problem(
      .clusterFile, "\(address.address): this host has no address in that network, so neighbors may not find it",
      advice: "correct it, or name its 'interface'")
  }
}

// MARK: - The host's own address

extension Node {
  /// Whether a holder waits for the host's own address, from which it sends VRRP. DHCP clients and `nmcli up` remove that address
  /// and add it again. Peers do not notice a gap of one interval, and hellos bridge 300 ms, so the node stays Active. In the meantime it removes the
  /// virtual addresses, because the host would use them as source addresses.
  mutating func awaitsOwnAddress(_ index: Int, at now: Instant) -> Bool {
    guard routers[index].isActive else {
      routers[index].ownAddressDeadline = nil
      return false
    }
    let configuration = routers[index].core.configuration
    let deadline = routers[index].ownAddressDeadline
    switch routers[index].displacement {
    case .addressNotHeld, .addressNotOn:
      if deadline == nil { remove(configuration.addresses, of: index) }
      let end = deadline ?? now + max(configuration.interval.duration, .milliseconds(300))
      routers[index].ownAddressDeadline = now < end ? end : nil
      return now < end
    case nil:
      guard deadline != nil else { return false }
      routers[index].ownAddressDeadline = nil
      log(.notice, "\(configuration.name): this host's own address was removed and added again")
      reinstall(configuration.addresses, of: index, at: now)
      return false
    case _?:
      routers[index].ownAddressDeadline = nil
      return false
    }
  }
}

// MARK: - Source addresses

extension Node {
  /// Whether the kernel uses a virtual address as the source of the host's own connections, although the host has
  /// its own address on that network.
  ///
  /// IPv4 only: the first address of a network is its source address, regardless of its lifetime. A virtual address becomes the
  /// first one if the host's own address is removed and added again (DHCP, `nmcli up`), or is added later.
  private func isSourceAddress(_ installed: PlacedAddress) -> Bool {
    guard installed.place.address.family == .ipv4,
      let held = present[installed.place.address.address, on: installed.place.interfaceIndex]?.held,
      held.isOurs,
      let carrier = interfaces.first(where: { $0.index == installed.place.interfaceIndex }),
      carrier.hostAddress(covering: held.address.address) != nil
    else { return false }
    return !held.isSecondary || held.address != installed.address.placed(on: carrier).address
  }

  /// Installs virtual addresses again after the host's own address, which then becomes the source address. Removes all of them
  /// first: otherwise the kernel would use the next virtual address of the network.
  mutating func demoteSourceAddresses(at now: Instant) {
    let active = routers.indices.filter { routers[$0].isActive }
    let carriers = Set(active.flatMap { routers[$0].installed.filter(isSourceAddress).map(\.place.interfaceIndex) })
    guard !carriers.isEmpty else { return }
    // At most once a second, because another program may cause this repeatedly.
    if let last = lastDemotion, now - last < .seconds(1) {
      demotionRetry = last + .seconds(1)
      return
    }
    lastDemotion = now
    log(.notice, "virtual addresses had become this host's source addresses; installing them again after the host's")
    let moving = active.map { index in
      let addresses = routers[index].installed.map(\.address).filter { address in
        address.address.family == .ipv4
          && routers[index].placement?.carrying[address].map { carriers.contains($0.index) } ?? false
      }
      return (index, addresses)
    }
    for (index, addresses) in moving { remove(addresses, of: index) }
    for (index, addresses) in moving where !addresses.isEmpty { reinstall(addresses, of: index, at: now) }
  }
}
