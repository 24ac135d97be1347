// The VRRP settings in the keepalived.conf of one host.

import Configuration
import NetworkTypes
import RouterTypes
import VRRP

/// One host and its file.
public struct KeepalivedHost: Sendable, Hashable {
  /// The node's name in the cluster file.
  public var name: String
  public var file: KeepalivedFile

  public init(name: String, file: KeepalivedFile) {
    self.name = name
    self.file = file
  }
}

/// The settings in a file.
struct KeepalivedSettings: Sendable {
  static let defaultPriority = 100
  /// The priority of the address owner.
  static let ownerPriority = 255
  /// The highest priority of any other router than the address owner.
  static let maxBackupPriority = 254
  /// The largest weight in the new file. It has the same effect as 254, because priorities go from 1 to 254.
  static let maxWeight = 253
  static let maxPasswordBytes = 8

  /// The path of the host's keepalived.conf, which may include other files.
  let mainFile: String
  /// The version of VRRP for instances that name none.
  var version = 2
  var scriptUser: String?
  var isStrict = false
  var usesV2Checksum = false
  /// Whether the file names another multicast group than that of RFC 9568.
  var hasOwnGroup = false
  /// How the names begin that keepalived gives to its interfaces with a virtual MAC address.
  var virtualInterfacePrefixes = ["vrrp"]
  var scripts: [Script] = []
  var processes: [Process] = []
  var files: [TrackFile] = []
  var groups: [Group] = []
  var instances: [Instance] = []

  /// The command of a check or a notify script.
  struct Command: Sendable, Hashable {
    /// The program and its arguments, without quotes and escapes.
    var words: [String] = []
    /// Whether quotes or escapes were removed, so that a shell could read the words differently.
    var hasLostQuoting = false
  }

  /// A `vrrp_script`.
  struct Script: Sendable, Hashable {
    var name: String
    var place: KeepalivedPlace
    var command = Command()
    var user: String?
    /// The interval, in seconds.
    var interval = 1.0
    /// The timeout, in seconds. Nil if it equals the interval.
    var timeout: Double?
    var weight = 0
    var rise = 1
    var fall = 1
  }

  /// A `vrrp_track_process`.
  struct Process: Sendable, Hashable {
    var name: String
    var place: KeepalivedPlace
    var command: [String] = []
    var isFullCommand = false
    var weight = 0
    /// How many of the processes must run.
    var quorum = 1
  }

  /// A `track_file`.
  struct TrackFile: Sendable, Hashable {
    var name: String
    var place: KeepalivedPlace
    var path = ""
    var weight = 1
  }

  /// A `vrrp_sync_group`.
  struct Group: Sendable, Hashable {
    var name: String
    var place: KeepalivedPlace
    var members: [String] = []
    /// Whether the group has `sync_group_tracking_weight`, without which keepalived ignores checks that have a weight.
    var appliesWeights = false
    var tracks: [Track] = []
    var hooks: [Hook] = []
  }

  /// A program that runs on every transition, or only on transitions to one state.
  struct Hook: Sendable, Hashable {
    /// The state for which the program runs. Nil for all states: then keepalived adds four arguments.
    var role: ClusterConfiguration.Role?
    var command: Command
    var user: String?
    var place: KeepalivedPlace
  }

  /// A tracker that an instance or a group refers to.
  struct Track: Sendable, Hashable {
    enum Kind: Sendable, Hashable { case script, process, file, interface }
    var kind: Kind
    var name: String
    /// The weight that replaces the tracker's own, if any.
    var weight: Int?
    /// Whether the file has not yet defined the tracker at this line.
    var precedesDefinition: Bool
    var place: KeepalivedPlace
  }

  /// A `vrrp_instance`.
  struct Instance: Sendable, Hashable {
    var name: String
    var place: KeepalivedPlace
    /// Whether the instance has `state MASTER`.
    var isInitialMaster = false
    var interface: String?
    var vrid: Int?
    var priority: Int?
    /// The interval, in seconds.
    var interval = 1.0
    /// The version of VRRP. Nil if the global setting applies.
    var version: Int?
    var authenticationType: String?
    var password: String?
    var source: IPAddress?
    /// The line that names the source.
    var sourcePlace: KeepalivedPlace?
    var peers: [IPAddress] = []
    /// Whether `unicast_ttl` is not 255. Nil without that keyword.
    var hasLowTTL: Bool?
    var hasOwnGroup = false
    /// The value of `strict_mode`. Nil if the global setting applies.
    var isStrict: Bool?
    var signing: SigningEntry?
    /// The interface that keepalived creates, if `use_vmac` or `use_ipvlan` gives it a name.
    var virtualInterface: String?
    var routes: [Route] = []
    /// The interfaces that routes name with `dev`. keepalived tracks each, unless the route has `no_track`.
    var routeLinks: [Track] = []
    var usesV2Checksum = false
    var preempts = true
    var preemptDelay = 0.0
    var usesOldChecksum = false
    var tracks: [Track] = []
    var addresses: [VirtualAddress] = []
    /// The addresses that move with the others, but that keepalived does not advertise.
    var excluded: [VirtualAddress] = []
    var hooks: [Hook] = []
  }
}

extension KeepalivedSettings {
  /// Whether keepalived creates this interface for one of its instances, so that it does not exist with vipd.
  func isVirtualInterface(_ name: String) -> Bool {
    let hasPrefix = virtualInterfacePrefixes.contains(where: name.hasPrefix)
    return instances.contains { instance in
      let isDefaultName = hasPrefix && name.hasSuffix(".\(instance.vrid ?? 0)")
      return isDefaultName || name == instance.virtualInterface
    }
  }
}

extension KeepalivedSettings.Instance {
  var allAddresses: [VirtualAddress] { addresses + excluded }
  var virtualIPs: Set<IPAddress> { Set(allAddresses.map(\.ip)) }

  /// The family of keepalived's advertisements.
  var family: IPFamily {
    let decidingAddress = addresses.first?.ip ?? source ?? peers.first ?? excluded.first?.ip
    return decidingAddress?.family ?? .ipv4
  }

  /// The families in which vipd advertises.
  var families: [IPFamily] { virtualIPs.isEmpty ? [.ipv4] : Set(virtualIPs.map(\.family)).sorted() }

  /// The priority in the file, or else keepalived's default.
  var effectivePriority: Int {
    if let priority { return priority }
    return isInitialMaster ? KeepalivedSettings.ownerPriority : KeepalivedSettings.defaultPriority
  }

  /// The virtual addresses whose prefix length shows the network that VRRP uses.
  var networks: [InterfaceAddress] { allAddresses.filter(isOnVRRPInterface).map(\.address).filter(\.showsNetwork) }

  /// The interfaces of VRRP and of the virtual addresses.
  var links: [String] { ([interface] + allAddresses.map { realInterface($0.interface) }).compactMap(\.self) }

  func isOnVRRPInterface(_ address: VirtualAddress) -> Bool { realInterface(address.interface) == interface }

  /// The interface that vipd uses for `name`. Nil, and the interface with the virtual MAC address, both stand for the
  /// instance's own interface.
  func realInterface(_ name: String?) -> String? {
    guard let name else { return interface }
    let hasVirtualMAC = name == virtualInterface || name == "vrrp.\(vrid ?? 0)"
    return hasVirtualMAC ? interface : name
  }
}
