/// Where the kernel sends a packet.
public struct NextHop: Sendable, Hashable {
  public let interfaceIndex: Int
  /// Nil if the destination is on the link.
  public let gateway: IPAddress?

  public init(interfaceIndex: Int, gateway: IPAddress? = nil) {
    self.interfaceIndex = interfaceIndex
    self.gateway = gateway
  }
}
