import HeapModule
import NetworkTypes
import VRRP

/// Future events, ordered by time. Events at the same time are in the order in which they were added.
struct EventQueue: Sendable {
  /// Indirect, because the heap copies its entries for each comparison.
  indirect enum Event: Sendable {
    case incident(ExternalEvent)
    /// A datagram reaches a node.
    case datagram(ReceivedDatagram, node: Int)
    /// A node that was frozen processes an input that waited.
    case backlog(Host.Input, node: Int)
    /// Another host's claim to an address reaches a node that watches it.
    case claim(ReceivedFrame, node: Int)
    case envelope(ReceivedEnvelope, node: Int)
    /// An Ethernet frame reaches a client.
    case frame([UInt8], client: Int)
    /// A tracker was checked for the first time since vipd was started on a node.
    case firstCheck(String, node: Int)
    /// A polled check may be due.
    case poll(String, node: Int)
    /// The kernel checks whether the lease of a virtual router's addresses has ended.
    case leaseEnd(VRID, node: Int)
    /// The timer of a plain peer may be due.
    case plainTimer(node: Int)
    /// A helper may have something to do.
    case helperDeadline(VRID, node: Int)
    /// vipd shows its helpers that it runs.
    case heartbeat(node: Int)
    /// The helper's report on a script reaches vipd.
    case helperReport(VRID, node: Int)
    /// All nodes with `failover: true` try the virtual addresses.
    case verify
    /// The update of a node's monitor may be due.
    case monitor(node: Int)
    /// An attacker on this interface's network sends a packet.
    case attack(interface: Int)
  }

  private struct Entry: Sendable, Comparable {
    var time: Instant
    var number: Int
    var event: Event

    static func < (left: Entry, right: Entry) -> Bool {
      left.time == right.time ? left.number < right.number : left.time < right.time
    }
    static func == (left: Entry, right: Entry) -> Bool { left.number == right.number }
  }

  private var heap = Heap<Entry>()
  private var count = 0

  var nextTime: Instant? { heap.min?.time }

  mutating func add(_ event: Event, at time: Instant) {
    count += 1
    heap.insert(Entry(time: time, number: count, event: event))
  }

  mutating func removeIncidents() {
    heap = Heap(heap.unordered.filter { if case .incident = $0.event { false } else { true } })
  }

  mutating func removeFirst() -> Event? { heap.popMin()?.event }
}
