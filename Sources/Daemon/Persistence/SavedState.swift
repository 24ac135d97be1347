import Configuration
import Failover
import NetworkTypes
import TextOutput

/// What survives a restart of vipd, and the format of `state.json`: one line of JSON.
///
/// Every later version must read the file, and the previous one too. So a version may add optional keys, and never
/// changes one, here or in the parts' own `CodingKeys`. A duration is a pair of numbers: the high and the low 64 bits of
/// its attoseconds. `StoredFormatTests` has a file of the last release.
struct SavedState: Encodable, Sendable, Hashable {
  /// The format's version. A file without one has version 1.
  let version: Int = 1
  /// The host's boot ID when the state was saved.
  var boot: String?
  var drain: DrainOrder?
  var members: PersistedState?
  /// The services in Swarm's routing mesh that trackers check. They are saved because vipd may restart while the Swarm
  /// has no leader, and Docker cannot list services then.
  var meshServices: [MeshService]?
  var hookRoles: SavedHookRoles?
  /// The targets of `verify` that answered. They outlast a boot, or `failover` could not act after all nodes lost power.
  var reachedTargets: Set<String>?
  /// The virtual addresses that another host was found to have.
  var refusedAddresses: Set<IPAddress>?
  /// The digest of the cluster file in effect. It shows the next vipd whether it starts with another one.
  var fileDigest: String?

  private enum CodingKeys: String, CodingKey {
    case version, boot, drain, members, meshServices, hookRoles, reachedTargets, refusedAddresses, fileDigest
  }
}

extension SavedState {
  /// Decodes the valid parts of a state file. Each loss describes an invalid part, in words that complete the log
  /// message "cannot read …".
  static func read(_ bytes: ArraySlice<UInt8>) -> (state: SavedState, losses: [String]) {
    guard let parts = try? JSON.decode(Parts.self, from: bytes) else {
      return (SavedState(), ["the file: any drain, pin, or demotion has ended"])
    }
    return (parts.state, parts.losses)
  }

  private struct Parts: Decodable {
    var state = SavedState()
    var losses: [String] = []

    init(from decoder: any Decoder) throws {
      let file = try decoder.container(keyedBy: CodingKeys.self)
      if let version = try file.decodeIfPresent(Int.self, forKey: .version), version != state.version {
        losses = [
          "version \(version) of its format, which a later vipd has written: any drain, pin, or demotion has ended"
        ]
        return
      }
      state.boot = read(.boot, in: file, "the boot ID")
      state.drain = read(.drain, in: file, "a drain, which has now ended")
      state.meshServices = read(.meshServices, in: file, "the services in Swarm's routing mesh")
      state.hookRoles = read(.hookRoles, in: file, "which scripts have run")
      state.reachedTargets = read(.reachedTargets, in: file, "which addresses `verify` has reached")
      state.refusedAddresses = read(.refusedAddresses, in: file, "which addresses a reload has refused")
      state.fileDigest = read(.fileDigest, in: file, "which cluster file was in effect")
      guard file.contains(.members) else { return }
      guard let members = try? file.nestedContainer(keyedBy: PersistedState.CodingKeys.self, forKey: .members) else {
        losses.append("all that this node knew about the members")
        return
      }
      var persistedState = PersistedState()
      persistedState.vipds = read(.vipds, in: members, "the members with vipd") ?? []
      persistedState.others = read(.others, in: members, "the members without vipd") ?? []
      persistedState.isComplete = read(.isComplete, in: members, "whether all members were seen") ?? false
      persistedState.pinned = read(.pinned, in: members, "a `vipctl move` to this node")
      persistedState.demotions = read(.demotions, in: members, "a demotion, which has now ended")
      persistedState.uplinks = read(.uplinks, in: members, "which default routes the host has had")
      persistedState.heldAddresses = read(.heldAddresses, in: members, "which addresses have had a holder")
      persistedState.staticCopies = read(.staticCopies, in: members, "which static addresses this host must give up")
      state.members = persistedState
    }

    private mutating func read<Value: Decodable, Name>(
      _ key: Name, in container: KeyedDecodingContainer<Name>, _ meaning: String
    ) -> Value? {
      do {
        return try container.decodeIfPresent(Value.self, forKey: key)
      } catch {
        losses.append(meaning)
        return nil
      }
    }
  }
}
