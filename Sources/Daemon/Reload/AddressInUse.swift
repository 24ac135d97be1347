import Configuration
import Failover
import Logging
import NetworkTypes

/// Finds the new virtual addresses of a cluster file that belong to another host.
struct AddressInUse {
  private let searches: [AddressSearch]
  private let context: NodeContext

  init(new file: ClusterConfiguration, _ context: NodeContext) {
    let known = Set(context.cluster.virtualRouters.flatMap(\.addresses).map(\.address.ip))
    searches = AddressSearch.all(
      for: file.virtualRouters(for: context.name), except: known, on: context.driver.interfaces)
    self.context = context
  }

  /// One sentence for each such address. Returns at once if no address is new, and otherwise probes on another thread.
  nonisolated(nonsending) func refusals() async -> [String] {
    guard !searches.isEmpty else { return [] }
    do {
      let conflicts = try await WorkerThread.reader.run { [searches, host = context.driver.host] in
        try host.findConflicts(searches)
      }
      return conflicts.sorted { $0.address < $1.address }.map { conflict in
        "\(conflict.virtualRouter): another host (\(conflict.host) on \(conflict.interface)) already has "
          + "\(conflict.address.ip) (correct the address, or remove it from that host)"
      }
    } catch {
      context.reporter.logger.warning("cannot check whether another host has a new virtual address: \(error)")
      return []
    }
  }
}
