import Configuration
import ControlAPI
import Failover
import Glibc
import HostTools
import Synchronization
import TextOutput
import VRRP

struct SavedState: Codable, Sendable, Hashable {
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
}

extension SavedState {
  /// Decodes the valid parts of a state file. Each loss describes an invalid part, in words that complete the log
  /// message "cannot read …".
  static func read(_ bytes: ArraySlice<UInt8>) -> (state: SavedState, losses: [String]) {
    guard let parts = try? JSON.decode(Parts.self, from: bytes) else {
      return (SavedState(), ["the file: any drain has ended"])
    }
    return (parts.state, parts.losses)
  }

  private struct Parts: Decodable {
    var state = SavedState()
    var losses: [String] = []

    private enum Key: CodingKey { case boot, drain, members, meshServices, hookRoles, reachedTargets }
    private enum MemberKey: CodingKey { case vipds, others, isComplete, chosen, demotions }

    init(from decoder: any Decoder) throws {
      let file = try decoder.container(keyedBy: Key.self)
      state.boot = read(.boot, in: file, "the boot ID")
      state.drain = read(.drain, in: file, "a drain, which has now ended")
      state.meshServices = read(.meshServices, in: file, "the services in Swarm's routing mesh")
      state.hookRoles = read(.hookRoles, in: file, "which scripts have run")
      state.reachedTargets = read(.reachedTargets, in: file, "which addresses `verify` has reached")
      guard file.contains(.members) else { return }
      guard let members = try? file.nestedContainer(keyedBy: MemberKey.self, forKey: .members) else {
        losses.append("all that this node knew about the members")
        return
      }
      var persistedState = PersistedState()
      persistedState.vipds = read(.vipds, in: members, "the members with vipd") ?? []
      persistedState.others = read(.others, in: members, "the members without vipd") ?? []
      persistedState.isComplete = read(.isComplete, in: members, "whether all members were seen") ?? false
      // In the file, pins keep their older name, "chosen", which other versions read too.
      persistedState.pinned = read(.chosen, in: members, "a `vipctl move` to this node")
      persistedState.demotions = read(.demotions, in: members, "a demotion, which has now ended")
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

/// Where the state is saved.
protocol StateStorage: Sendable {
  /// What was saved before this vipd started; nil if there is nothing.
  func load() -> SavedState?
  /// Saves `state` on another thread. Calls are performed in their order.
  ///
  /// - Parameter completion: gets the error, or nil if it was saved.
  func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void)
}

/// What survives a restart of vipd, as JSON in one file. It is written on a separate thread, because disks may be slow.
///
/// Another version may have written the file. A version may add optional properties, and never changes one. Each part
/// is read on its own, and a part that cannot be read is reported.
final class StateFile: StateStorage {
  private let file: PersistentFile

  private let stateAtStart: SavedState?

  /// Reads the file.
  ///
  /// - Parameter report: gets a sentence about each part that cannot be read.
  init(_ file: PersistentFile, report: (String) -> Void) {
    self.file = file
    var bytes: [UInt8] = []
    do {
      bytes = try file.read()
    } catch {
      report("\(error); any drain has ended")
    }
    // If vipd was killed while it saved a shorter state, the rest of the old one follows the first line.
    let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
    let reading = line.isEmpty ? nil : SavedState.read(line)
    stateAtStart = reading?.state
    for loss in reading?.losses ?? [] { report("\(file.path): cannot read \(loss)") }
  }

  func load() -> SavedState? { stateAtStart }

  func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void) {
    WorkerThread.writer.submit { [file] in
      var state = state
      state.boot = BootIdentifier.current
      guard let line = try? JSON.line(state) else { return completion(ControlFailure("\(file.path): cannot encode")) }
      completion(file.replace(with: Array("\(line)\n".utf8)))
    }
  }

  /// Returns when everything is written.
  func flush() { WorkerThread.writer.flush() }
}

/// Identifies the current boot of this host.
enum BootIdentifier {
  static let current = SmallFile.text("/proc/sys/kernel/random/boot_id")?.filter { !$0.isWhitespace }
}
