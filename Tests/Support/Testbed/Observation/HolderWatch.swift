import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// Records which node holds an address at which time, as reported by the nodes' kernels. Unlike the client, this also
/// sees two holders at the same time.
public final class HolderWatch: Sendable {
  /// The time for which a node had the address on an interface other than loopback.
  public struct Holding: Sendable, Hashable {
    public var node: String
    public var from: Instant
    /// Nil if the node still has it.
    public var to: Instant?
  }

  /// By address.
  private let holdings = Mutex<[String: [Holding]]>([:])
  /// The time of the latest look at any node, and where to look.
  private let looks = Mutex((latest: Instant.now(), living: [String: Namespaces]()))
  /// One for each node.
  private let threads = Mutex<[HostThread]>([])
  /// Readable when the threads must end.
  private let isStopping: Descriptor

  /// Watches all nodes of a test bed, starting with the addresses that they have now.
  public init(_ testbed: Testbed) throws(TestbedError) {
    isStopping = try Descriptor(eventfd(0, Int32(EFD_CLOEXEC)), for: "cannot watch addresses")
    for node in testbed.nodes where node.isAlive { try begin(node) }
    testbed.client.beforePowerOff { [weak self] in self?.stop() }
  }

  /// Stops watching. The end of the test bed stops it too.
  public func stop() {
    eventfd_write(isStopping.number, 1)
    for thread in threads.withLock({ $0 }) { thread.join() }
  }

  /// All holdings of an address, which is given without prefix length, in order of their start.
  public func holdings(of address: String) -> [Holding] { holdings.withLock { $0[address] ?? [] } }

  /// How long two or more nodes held an address at the same time, between `begin` and `end`.
  public func timeWithTwoHolders(of address: String, from begin: Instant, to end: Instant) -> Duration {
    periods(of: address, from: begin, to: end).filter { $0.holders > 1 }.map(\.duration).reduce(.zero, +)
  }

  /// Divides the time between `begin` and `end` at each change, and counts the holders in each part.
  public func periods(
    of address: String, from begin: Instant, to end: Instant
  ) -> [(duration: Duration, holders: Int)] {
    let holdings = holdings(of: address)
    let changes = holdings.flatMap { [$0.from, $0.to ?? end] }.filter { begin < $0 && $0 < end }.sorted()
    return zip([begin] + changes, changes + [end]).filter { $0 < $1 }.map { from, to in
      (to - from, holdings.count { $0.from <= from && $0.to ?? end > from })
    }
  }

  /// Starts watching a node that has booted. Its holdings end when it is killed.
  public func begin(_ node: TestbedNode) throws(TestbedError) {
    let namespaces = try node.living()
    let name = node.name
    let changes = try Descriptor(
      namespaces.inNetwork { clinux_watch_links() }, for: "cannot watch the addresses of \(name)")
    for var group in [RTNLGRP_IPV4_IFADDR.rawValue, RTNLGRP_IPV6_IFADDR.rawValue] {
      setsockopt(
        changes.number, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &group, socklen_t(MemoryLayout.size(ofValue: group)))
    }
    record(Set(node.addresses.map(\.address)), of: name, at: .now())
    looks.withLock { $0.living[name] = namespaces }
    let thread = try startThread(named: "vipd-watch") { [self] in
      guard namespaces.enterNetwork() == 0 else { return }
      // Times are taken when this thread wakes up.
      HostThread.becomeRealTime()
      var buffer = [UInt8](repeating: 0, count: 65_536)
      var waiting = [changes, isStopping, namespaces.first.descriptor].map {
        pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0)
      }
      while waiting[1].revents == 0, waiting[2].revents == 0 {
        poll(&waiting, nfds_t(waiting.count), -1)
        let now = Instant.now()
        // The reports only say that something has changed, so it does not matter if the kernel drops some.
        while recv(changes.number, &buffer, buffer.count, 0) > 0 || errno == ENOBUFS {}
        look(at: name, in: waiting[2].revents == 0 ? namespaces : nil, woken: now)
      }
    }
    threads.withLock { $0.append(thread) }
  }

  /// Records a change on a node, from its own thread. `namespaces` is nil if the node has died.
  ///
  /// Threads do not always wake up in the order of the changes. So before an address counts as held twice, the other holder is
  /// looked at again.
  private func look(at node: String, in namespaces: Namespaces?, woken: Instant) {
    looks.withLock { looks in
      let held = namespaces == nil ? [] : Set(NodeAddress.all().map(\.address))
      let moment = max(woken, looks.latest)
      looks.latest = moment
      looks.living[node] = namespaces
      let gained = held.filter { address in !holders(of: address).contains(node) }
      for other in Set(gained.flatMap(holders)) {
        guard let theirs = try? looks.living[other]?.inNetwork({ NodeAddress.all() }) else { continue }
        record(Set(theirs.map(\.address)), of: other, at: moment)
      }
      record(held, of: node, at: moment)
    }
  }

  /// The nodes that have an address, as far as that is recorded.
  private func holders(of address: String) -> [String] {
    holdings(of: address).filter { holding in holding.to == nil }.map(\.node)
  }

  /// Records the addresses that a node has now.
  private func record(_ held: Set<String>, of node: String, at moment: Instant) {
    holdings.withLock { holdings in
      for address in held.union(holdings.keys) {
        let last = holdings[address]?.lastIndex { $0.node == node && $0.to == nil }
        if let last, !held.contains(address) { holdings[address]?[last].to = moment }
        if last == nil, held.contains(address) {
          holdings[address, default: []].append(Holding(node: node, from: moment, to: nil))
        }
      }
    }
  }
}
