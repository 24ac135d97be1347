// Looks up host names. SwiftNIO's resolver has one thread for all lookups, so one name that no server answers
// for makes every connection fail, even those to 127.0.0.1.

import CLinux
import Glibc
import HostTools
import NIOCore
import NIOPosix
import Synchronization

/// The IP addresses of a host name, as text; empty if the name does not resolve. Blocks until the resolver gives up.
public func ipAddresses(ofHost name: String) -> [String] {
  (try? HostLookup.lookUp(name))?.compactMap(\.ipAddress) ?? []
}

/// Asks the system's resolver. Each name has its own thread, and at most one.
struct HostLookup: Resolver, Sendable {
  typealias Addresses = EventLoopFuture<[SocketAddress]>

  let loop: any EventLoop
  /// The lookups that have not ended.
  static let open = Mutex<[String: Addresses]>([:])

  func initiateAQuery(host: String, port: Int) -> Addresses { addresses(of: host, port, .inet) }
  func initiateAAAAQuery(host: String, port: Int) -> Addresses { addresses(of: host, port, .inet6) }
  func cancelQueries() {}

  private func addresses(of host: String, _ port: Int, _ family: NIOBSDSocket.ProtocolFamily) -> Addresses {
    addresses(of: host).map { addresses in
      addresses.filter { $0.protocol == family }.map { address in
        var address = address
        address.port = port
        return address
      }
    }
  }

  private func addresses(of host: String) -> Addresses {
    var newLookup: EventLoopPromise<[SocketAddress]>?
    let lookup = Self.open.withLock { open in
      if let lookup = open[host] { return lookup }
      let answer = loop.makePromise(of: [SocketAddress].self)
      newLookup = answer
      open[host] = answer.futureResult
      return answer.futureResult
    }
    if let newLookup {
      HostThread.run {
        let answer = Result { try Self.lookUp(host) }
        Self.open.withLock { $0[host] = nil }
        newLookup.completeWith(answer)
      }
    }
    return lookup
  }

  fileprivate static func lookUp(_ host: String) throws(ConnectionFailure) -> [SocketAddress] {
    var hints = addrinfo()
    hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
    var list: UnsafeMutablePointer<addrinfo>?
    let code = getaddrinfo(host, nil, &hints, &list)
    guard code == 0 else {
      throw ConnectionFailure(reason: "cannot look up \(host): \(String(cString: gai_strerror(code)))")
    }
    defer { freeaddrinfo(list) }
    return sequence(first: list, next: { $0?.pointee.ai_next }).compactMap { entry in
      guard let entry, let address = UnsafeRawPointer(entry.pointee.ai_addr) else { return nil }
      return switch entry.pointee.ai_family {
      case AF_INET: SocketAddress(address.loadUnaligned(as: sockaddr_in.self))
      case AF_INET6: SocketAddress(address.loadUnaligned(as: sockaddr_in6.self))
      default: nil
      }
    }
  }
}
