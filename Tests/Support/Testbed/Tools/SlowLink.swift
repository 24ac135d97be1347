import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// A link that delays each frame. Not every kernel has netem, so a thread between the node's port and the bridge does
/// it.
public final class SlowLink: Sendable {
  private let state = Mutex((delay: Duration.zero, isStopped: false))

  /// Puts the thread into the first link of a node, until the test bed is closed. Frames pass without a delay at first.
  public init(of node: TestbedNode, in testbed: Testbed) throws {
    let (port, wire) = (try node.ports()[0], testbed.wire)
    let (near, far) = ("slow-\(node.name)", "port-\(node.name)")
    try wire.perform(
      "ip link add \(near) type veth peer name \(far)", "ip link set \(near) up", "ip link set \(far) up")
    let sockets = try wire.living().inNetwork { Result { try [port, near].map(Self.socket) } }.get()
    let thread = try startThread(named: "slow-link") { [self] in relay(between: sockets) }
    wire.beforePowerOff { [self] in
      state.withLock { $0.isStopped = true }
      thread.join()
    }
    try wire.require("ip", ["-batch", "-"], input: "link set \(port) nomaster\nlink set \(far) master br0")
  }

  /// In each direction.
  public func setDelay(_ delay: Duration) { state.withLock { $0.delay = delay } }

  /// packet(7)
  private static func socket(on interface: String) throws -> Descriptor {
    let socket = try Descriptor(
      Glibc.socket(AF_PACKET, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), 0), for: interface)
    // With a virtio header, a frame keeps the note that its checksum is not computed yet.
    var on: Int32 = 1
    for option in [PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING] { setsockopt(socket.number, SOL_PACKET, option, &on, 4) }
    var address = sockaddr_ll()
    (address.sll_family, address.sll_ifindex) = (UInt16(AF_PACKET), Int32(if_nametoindex(interface)))
    address.sll_protocol = UInt16(3).bigEndian  // ETH_P_ALL
    let status = withUnsafeBytes(of: address) { bytes in
      bind(socket.number, bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t(bytes.count))
    }
    guard status == 0 else { throw TestbedError(interface, errno: errno) }
    return socket
  }

  private func relay(between sockets: [Descriptor]) {
    // Other load on the machine must not add to the delay.
    HostThread.becomeRealTime()
    var waiting: [(received: Instant, frame: [UInt8], exit: Int32)] = []
    var buffer = [UInt8](repeating: 0, count: 1 << 17)
    while case let (delay, isStopped) = state.withLock({ $0 }), !isStopped {
      var ends = sockets.map { pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0) }
      poll(&ends, 2, 5)
      for (entry, exit) in zip(sockets, sockets.reversed()) {
        while case let count = recv(entry.number, &buffer, buffer.count, Int32(MSG_DONTWAIT)), count > 0 {
          waiting.append((.now(), Array(buffer[..<count]), exit.number))
        }
      }
      let now = Instant.now()
      let due = waiting.prefix { now - $0.received >= delay }
      for (_, frame, exit) in due { send(exit, frame, frame.count, 0) }
      waiting.removeFirst(due.count)
    }
  }
}
