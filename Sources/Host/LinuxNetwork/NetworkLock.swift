// Makes sure that only one vipd runs in a network namespace. Two would share the UDP port, the marks on addresses, and
// the routing rule for kept connections, and each would take the other's addresses for its own leftovers.
//
// The lock is a packet socket that receives nothing. It ends with its process, all containers on the host's network see
// it, and a user without CAP_NET_RAW cannot take it, as that user could take a port or an abstract socket.

import CLinux
import Glibc
import HostTools
import NetworkTypes

/// The lock of this network namespace. It is held as long as this object exists.
public final class NetworkLock: @unchecked Sendable {
  private let socket: SocketDescriptor

  /// Takes the lock; nil if another vipd has the lock, or tries to take it at the same moment.
  ///
  /// - Throws: If CAP_NET_RAW is missing.
  public init?() throws(HostNetworkFailure) {
    socket = try SocketDescriptor(AF_PACKET, SOCK_DGRAM, 0, for: .openPacketSocket, subject: "lo")
    try socket.attach(.dropAll)
    let status = withPacketAddress(EnvelopeTransport.etherType, RouteRequest.loopback) { [socket] address, length in
      bind(socket.number, address, length)
    }
    try socket.check(status, .openPacketSocket)
    // The count includes the socket that was just bound.
    guard Self.lockSocketCount <= 1 else { return nil }
  }

  /// The number of lock sockets in this namespace. The kernel's columns are sk, RefCnt, Type, Proto, Iface, and more.
  /// net/packet/af_packet.c
  private static var lockSocketCount: Int {
    let etherType = String(EnvelopeTransport.etherType, radix: 16)
    let lockColumns = ["\(SOCK_DGRAM.rawValue)", etherType, "\(RouteRequest.loopback)"]
    let lines = (SmallFile.text("/proc/self/net/packet") ?? "").split(separator: "\n")
    return lines.count { line in
      let typeProtocolAndInterface = line.split(separator: " ").dropFirst(2).prefix(3)
      return typeProtocolAndInterface.map(String.init) == lockColumns
    }
  }
}
