// Connections that last: an echo service for TCP and UDP, clients that check each byte, and clients that only wait.

import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// A connection to the echo service.
public struct EchoConnection: Sendable, CustomStringConvertible {
  public static let port: UInt16 = 7

  public let connection: OpenConnection
  public let description: String
  /// The node that answered first.
  public let server: String

  fileprivate init(from client: String, to address: String, isUDP: Bool = false) throws(TestbedError) {
    connection = try OpenConnection(to: address, port: Self.port, isUDP: isUDP, timeout: 15)
    server = String(decoding: connection.exchange([0], expecting: 2), as: UTF8.self)
    description = "\(client) → \(address) on \(server), \(isUDP ? "UDP" : "TCP")"
  }

  /// Whether the same node still answers, and returns each byte.
  public var isWhole: Bool {
    let bytes = Array(repeating: UInt8.random(in: 1...255), count: 900) + Array(1...100)
    return connection.exchange(bytes, expecting: bytes.count) == bytes
      && connection.exchange([0], expecting: 2).elementsEqual(server.utf8)
  }
}

extension TestbedNode {
  public func converse(with address: String, isUDP: Bool = false, count: Int = 1) throws -> [EchoConnection] {
    try living().inNetwork { [name] in
      Result { try (0..<count).map { _ in try EchoConnection(from: name, to: address, isUDP: isUDP) } }
    }.get()
  }

  /// Starts a thread that returns what it receives, until the node is powered off. To a zero byte, it answers with the
  /// node's name, which must have two letters.
  public func startEchoService() throws {
    Descriptors.raiseLimit()
    let service = try living().inNetwork { [name] in Result { try EchoService(name) } }.get()
    let thread = try startThread(named: "echo") { service.run() }
    beforePowerOff {
      service.isStopped.store(true, ordering: .relaxed)
      thread.join()
    }
  }
}

final class EchoService: Sendable {
  let isStopped = Atomic(false)
  private let name: [UInt8]
  private let listener: Descriptor
  private let datagrams: Descriptor
  private let readiness: Readiness

  init(_ name: String) throws {
    func bound(_ kind: __socket_type) throws -> Descriptor {
      let socket = try Descriptor(socket(AF_INET6, Int32(kind.rawValue | SOCK_CLOEXEC.rawValue), 0), for: "echo")
      // So that the service can start again while connections of its last run are closing.
      var on: Int32 = 1
      setsockopt(socket.number, SOL_SOCKET, SO_REUSEADDR, &on, 4)
      guard RawSocketAddress("::", port: EchoConnection.port)?.withPointer({ bind(socket.number, $0, $1) }) == 0 else {
        throw TestbedError("echo", errno: errno)
      }
      return socket
    }
    self.name = Array(name.utf8)
    (listener, datagrams, readiness) = try (bound(SOCK_STREAM), bound(SOCK_DGRAM), Readiness())
    listen(listener.number, 4096)
    // So that answers come from the address that was asked.
    var on: Int32 = 1
    setsockopt(datagrams.number, Int32(IPPROTO_IPV6), IPV6_RECVPKTINFO, &on, 4)
    for socket in [listener, datagrams] { readiness.watch(socket) }
  }

  func run() {
    // With a table of its own, the service's descriptors do not count against the clients' limit.
    if unshare(CLONE_FILES) == 0 {
      let own = [listener, datagrams, readiness.epoll].map(\.number)
      for number in SmallFile.names(in: "/proc/thread-self/fd").compactMap({ Int32($0) })
      where number > 2 && !own.contains(number) {
        close(number)
      }
    }
    var clients: [Int32: Descriptor] = [:]
    while !isStopped.load(ordering: .relaxed) {
      for socket in readiness.wait() {
        if socket != listener.number {
          if !answer(socket) { clients.removeValue(forKey: socket).map(readiness.unwatch) }
        } else if let client = try? Descriptor(accept(socket, nil, nil), for: "echo") {
          clients[client.number] = client
          readiness.watch(client)
        }
      }
    }
  }

  private func answer(_ socket: Int32) -> Bool {
    withUnsafeTemporaryAllocation(byteCount: 4096, alignment: 8) { memory in
      guard let base = memory.baseAddress else { return false }
      let (part, data) = ((base + 256).bindMemory(to: iovec.self, capacity: 1), base + 512)
      part.pointee = iovec(iov_base: data, iov_len: 2048)
      var message = msghdr(
        msg_name: base, msg_namelen: 128, msg_iov: part, msg_iovlen: 1, msg_control: base + 128, msg_controllen: 128,
        msg_flags: 0)
      part.pointee.iov_len = recvmsg(socket, &message, Int32(MSG_DONTWAIT))
      guard part.pointee.iov_len > 0 else { return false }
      if data.load(as: UInt8.self) == 0 {
        data.copyMemory(from: name, byteCount: name.count)
        part.pointee.iov_len = name.count
      }
      return sendmsg(socket, &message, Int32(MSG_NOSIGNAL)) > 0
    }
  }
}

private struct Readiness: Sendable {
  let epoll: Descriptor

  init() throws { epoll = try Descriptor(epoll_create1(Int32(EPOLL_CLOEXEC)), for: "epoll") }

  func watch(_ socket: Descriptor, once: Bool = false) {
    var event = epoll_event(
      events: EPOLLIN.rawValue | (once ? EPOLLONESHOT.rawValue : 0), data: epoll_data_t(fd: socket.number))
    epoll_ctl(epoll.number, EPOLL_CTL_ADD, socket.number, &event)
  }

  func unwatch(_ socket: Descriptor) { epoll_ctl(epoll.number, EPOLL_CTL_DEL, socket.number, nil) }

  func wait() -> [Int32] {
    [epoll_event](unsafeUninitializedCapacity: 4096) { events, count in
      count = events.baseAddress.map { max(0, Int(epoll_wait(epoll.number, $0, 4096, 100))) } ?? 0
    }.map(\.data.fd)
  }
}

/// Clients that send nothing.
public struct IdleClients: Sendable {
  private let echoConnections: [EchoConnection]
  private let readiness: Readiness

  public init(_ echoConnections: [EchoConnection]) throws {
    (self.echoConnections, readiness) = (echoConnections, try Readiness())
    for echoConnection in echoConnections { readiness.watch(echoConnection.connection.socket, once: true) }
  }

  /// Blocks until all have been told that their connections have ended, and returns when each was.
  public func ends(within limit: Duration) -> [Instant] {
    var times: [Instant] = []
    let end = Instant.now() + limit
    while times.count < echoConnections.count, Instant.now() < end {
      let count = readiness.wait().count
      times += Array(repeating: .now(), count: count)
      usleep(2000)
    }
    return times
  }
}

/// A constant number of slow transfers. Each one that ends is replaced.
public final class Transfers: Sendable {
  private let state = Mutex((finished: 0, broken: 0, isStopping: false))
  private let thread = Mutex<HostThread?>(nil)

  public init(from node: TestbedNode, to address: String, count: Int, lasting duration: Duration) throws {
    let namespaces = try node.living()
    let first = try node.converse(with: address, count: count)
      .map { (connection: Optional($0), end: Instant.now() + duration * .random(in: 0.5...1)) }
    let pending = Mutex(first)
    let started = try startThread(named: "transfers") { [self] in
      guard namespaces.enterNetwork() == 0 else { return }
      pending.withLock { open in
        while !state.withLock({ $0.isStopping }) {
          for index in open.indices where hasEnded(open[index].connection, by: open[index].end) {
            open[index] = (try? EchoConnection(from: "client", to: address), .now() + duration * .random(in: 0.5...1))
          }
          usleep(100_000)
        }
      }
    }
    thread.withLock { $0 = started }
    node.beforePowerOff { self.stop() }
  }

  private func hasEnded(_ echoConnection: EchoConnection?, by end: Instant) -> Bool {
    guard !state.withLock({ $0.isStopping }) else { return false }
    let isWhole = echoConnection?.isWhole == true
    guard !isWhole || end <= .now() else { return false }
    state.withLock { state in
      if isWhole {
        state.finished += 1
      } else {
        state.broken += 1
      }
    }
    return true
  }

  @discardableResult
  public func stop() -> (finished: Int, broken: Int) {
    state.withLock { $0.isStopping = true }
    thread.withLock { $0 }?.join()
    return state.withLock { ($0.finished, $0.broken) }
  }
}
