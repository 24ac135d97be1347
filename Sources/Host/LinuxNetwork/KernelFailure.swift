// Turns `errno` into an error message, with a fix if the failed operation and the error number suggest one.

import Glibc
import NetworkTypes
import TextOutput

/// An operation that can fail, and how to fix its errors.
struct KernelOperation {
  /// What is attempted, as the words that follow "cannot" in a message.
  let operation: String
  /// The fix for each error number. `INTERFACE` stands for the subject of the failure.
  let remedies: [Int32: String]
  /// The fix for all errors that `remedies` lacks.
  let otherRemedy: String?

  private init(_ operation: String, _ remedies: [Int32: String], otherwise: String? = nil) {
    self.operation = operation
    self.remedies = remedies
    otherRemedy = otherwise
  }

  private static let rawSocketRemedies = [EPERM: "needs CAP_NET_RAW", EACCES: "needs CAP_NET_RAW"]
  private static let interfaceRemedies = [
    ENODEV: "the interface does not exist", ENXIO: "the interface does not exist",
  ]
  private static let netlinkRemedies = [
    EPERM: "needs CAP_NET_ADMIN", ENODEV: "the interface does not exist",
    EACCES: "see net.ipv6.conf.INTERFACE.disable_ipv6",
  ]

  static let openRawSocket = KernelOperation("open a raw socket", rawSocketRemedies)
  static let openPacketSocket = KernelOperation("open a packet socket", rawSocketRemedies)
  /// The message begins with the port: "UDP port 9112: cannot open it".
  static let openUDPPort = KernelOperation(
    "open it",
    [EADDRINUSE: "another program on this host uses it: `ss -uanp sport = :\(EnvelopeTransport.udpPort)` shows which"])
  static let openNetlinkSocket = KernelOperation("open a netlink socket", netlinkRemedies)
  static let readInterfaces = KernelOperation("read the interfaces", netlinkRemedies)
  static let changeAddresses = KernelOperation("change addresses", netlinkRemedies)
  /// The message begins with the route: "route default via 192.0.2.1: cannot install it".
  static let addRoute = KernelOperation(
    "install it", interfaceRemedies,
    otherwise: "compare 'routes' in the cluster file with `ip address`; in a VRF, name its 'table'")
  static let removeRoute = KernelOperation("remove it", [EPERM: "needs CAP_NET_ADMIN"])
  static let sendFrame = KernelOperation("send a frame", interfaceRemedies)
  static let readConnections = KernelOperation("list connections", [:], otherwise: "modprobe nf_conntrack_netlink")
  static let keepConnections = KernelOperation("keep connections", [ENOENT: "install libnftables1"])
  static let forwardConnections = KernelOperation(
    "send packets of old connections", [EPERM: "accept outgoing packets with `ct state untracked`"])
  static let setReceptionFilter = KernelOperation(
    "attach the packet filter", [ENOMEM: "the filter is larger than net.core.optmem_max allows"])

  static func setSocketOption(_ name: String) -> KernelOperation {
    KernelOperation("set \(name)", [EPERM: "needs CAP_NET_ADMIN"])
  }
  static func addAddress(_ address: InterfaceAddress) -> KernelOperation {
    KernelOperation("add \(address)", netlinkRemedies)
  }
  static func removeAddress(_ address: InterfaceAddress) -> KernelOperation {
    KernelOperation("remove \(address)", netlinkRemedies)
  }

  static func joinGroup(_ group: IPAddress) -> KernelOperation {
    // A socket's memberships are limited, and so is the memory for its options.
    let remedy = group.family == .ipv4 ? "raise net.ipv4.igmp_max_memberships" : "raise net.core.optmem_max"
    return KernelOperation(
      "join \(group)", interfaceRemedies.merging([ENOBUFS: remedy, ENOMEM: remedy]) { _, specific in specific })
  }

  static func sendAdvertisement(source: IPAddress, destination: IPAddress, sourceIsOurs: Bool) -> KernelOperation {
    let firewallRemedies = [EPERM: "a packet filter of this host rejects outgoing IP protocol 112"]
    let operation = "send from \(source) to \(destination)"
    guard sourceIsOurs else {
      // The error number depends on the kernel: EINVAL or ENETUNREACH.
      return KernelOperation(operation, firewallRemedies, otherwise: "\(source) is not an address of this host")
    }
    return KernelOperation(operation, interfaceRemedies.merging(firewallRemedies) { _, specific in specific })
  }
}

extension HostNetworkFailure {
  /// - Parameter explanation: the kernel's error message, if it sent one in addition to the number.
  init(_ attempt: KernelOperation, on subject: String, code: Int32, explanation: String? = nil) {
    var cause = systemError(code)
    if let explanation { cause += ": " + explanation.lowercasingFirst }
    self.init(
      subject: subject, operation: attempt.operation, cause: cause,
      remedy: attempt.remedies[code]?.replacing("INTERFACE", with: subject) ?? attempt.otherRemedy, code: code)
  }
}

extension String {
  /// The text for the middle of a sentence: "Operation not permitted" begins in lower case, "IPv6 is …" does not
  /// change.
  fileprivate var lowercasingFirst: String {
    let startsWithAbbreviation = dropFirst().first?.isUppercase == true
    guard let first, !startsWithAbbreviation else { return self }
    return first.lowercased() + dropFirst()
  }
}
