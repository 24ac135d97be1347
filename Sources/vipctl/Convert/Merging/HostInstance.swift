// A `vrrp_instance` together with its host, because global settings and sync groups change what the instance does.
//
// A sync group (`vrrp_sync_group`) is a set of instances on one host that change their state together.

import Configuration
import NetworkTypes
import RouterTypes
import VRRP

/// A host with keepalived that becomes a node.
struct SourceHost {
  let name: NodeName
  var settings: KeepalivedSettings
}

/// One host's instance of a virtual router.
struct HostInstance {
  let host: SourceHost
  let instance: KeepalivedSettings.Instance

  /// The instance's sync group, if it has one.
  var group: KeepalivedSettings.Group? { host.settings.groups.first { $0.members.contains(instance.name) } }

  /// The instances that move together, including this one, in the order of the file.
  var syncedInstances: [KeepalivedSettings.Instance] {
    guard let group else { return [instance] }
    return host.settings.instances.filter { group.members.contains($0.name) }
  }

  /// The first instance of the sync group. Its priority and preemption apply to the whole group, whose virtual routers
  /// need the same order of nodes.
  var groupLeader: KeepalivedSettings.Instance { syncedInstances[0] }

  var priority: Int { min(groupLeader.effectivePriority, KeepalivedSettings.maxBackupPriority) }

  var preemption: Preemption {
    let leader = HostInstance(host: host, instance: groupLeader)
    // In keepalived, `nopreempt` and `preempt_delay` work only with `state BACKUP`, and the latter not in strict mode.
    if leader.startsAsMaster { return .immediate }
    guard leader.instance.preempts else { return leader.isOwner ? .immediate : .never }
    let delay = leader.isStrict ? 0 : leader.instance.preemptDelay
    return delay > 0 ? .after(Duration(roundingSeconds: delay)) : .immediate
  }

  /// Whether keepalived's initial state is MASTER. In strict mode, the priority decides, whatever `state` says.
  var startsAsMaster: Bool { isStrict ? isOwner : instance.isInitialMaster }
  private var isOwner: Bool { instance.effectivePriority == KeepalivedSettings.ownerPriority }

  /// The version of VRRP that keepalived sends.
  var version: Int {
    if instance.family == .ipv6 { return 3 }
    return instance.version ?? host.settings.version
  }

  /// The password that keepalived sends. Nil if it sends none.
  var password: [UInt8]? {
    guard !isStrict, instance.signing == nil, ["PASS", "AH"].contains(instance.authenticationType) else { return nil }
    // Without a password, keepalived ignores `auth_type`. See its `vrrp_complete_instance`.
    guard let password = instance.password, !password.isEmpty else { return nil }
    return Array(password.utf8.prefix(KeepalivedSettings.maxPasswordBytes))
  }

  var signing: SigningEntry? {
    var signing = instance.signing
    if isStrict { signing?.mode = .enforce }
    return signing
  }

  /// Whether the file names another multicast group than that of RFC 9568. This is unrelated to the sync group.
  var hasOwnGroup: Bool { instance.hasOwnGroup || host.settings.hasOwnGroup }
  var usesV2Checksum: Bool { instance.usesV2Checksum || host.settings.usesV2Checksum }
  /// Whether unicast advertisements leave with a TTL below 255. Over IPv6, keepalived 2.4.3 uses the host's default.
  var sendsLowTTL: Bool { instance.hasLowTTL ?? (instance.family == .ipv6) }

  /// Whether `strict_mode`, or else `vrrp_strict`, is on.
  var isStrict: Bool { instance.isStrict ?? host.settings.isStrict }

  /// Whether keepalived advertises from this address of the host, as far as its file shows.
  func advertises(from address: IPAddress) -> Bool {
    if let source = instance.source { return source == address }
    let sameFamily = host.settings.instances.filter { $0.family == address.family }
    let sameInterface = sameFamily.filter { $0.interface == instance.interface }
    let networks = sameInterface.flatMap(\.networks).filter { $0.family == address.family }
    let isInNetwork = networks.contains { $0.network(contains: address) }
    let isOnlyInterface = sameInterface.count == sameFamily.count
    if isInNetwork || isOnlyInterface { return true }
    // The file shows no network for this interface. The conversion asks the admin for the host's addresses in the order
    // of the file's interfaces, so the address is assumed to be on the first one.
    return networks.isEmpty && sameFamily[0].interface == instance.interface
  }
}

extension Duration {
  /// A time from keepalived.conf, rounded to milliseconds.
  init(roundingSeconds seconds: Double) {
    self = .milliseconds(Int((seconds * 1000).rounded()))
  }
}
