// Tells a test when the frames that it has sent have arrived.
//
// A veth usually delivers a frame before the call that sends it returns. But while ksoftirqd runs, Linux before 6.5
// leaves the frame to that thread. The frame may then meet a filter that the test has set later.

import Glibc
import NetworkTypes
import Testing

/// A frame that follows others through the kernel's queue, and the socket that receives it. Each processor has its
/// own queue, so the order is only certain while the sender stays on one, as in the emulated machine.
final class DeliveryMarker {
  /// IEEE 802's second EtherType for local experiments. vipd uses the first.
  private static let etherType: UInt16 = 0x88b6
  private static let shortestPayload = [UInt8](repeating: 0, count: 46)
  static let frame = MACAddress.broadcast.bytes + hardware(1).bytes + bigEndianBytes(of: etherType) + shortestPayload

  private let descriptor: CInt

  init(receivedIn namespace: TestNamespace) throws {
    let kind = CInt(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue)
    descriptor = try namespace.inside { socket(AF_PACKET, kind, CInt(Self.etherType.bigEndian)) }
    try check(descriptor, "socket")
  }

  deinit { close(descriptor) }

  /// Waits for one marker, and discards it.
  func waitForArrival() throws {
    try #require(waitUntilReadable([descriptor]), "the link delivers no frames")
    var firstByte: UInt8 = 0
    try check(CInt(recv(descriptor, &firstByte, 1, 0)), "recv")
  }
}
