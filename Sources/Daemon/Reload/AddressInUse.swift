import Configuration
import Failover
import NetworkTypes
import RouterTypes

/// Finds the new virtual addresses of a cluster file that are in use: by another host, or as a standby's static address.
struct AddressInUse {
  struct Finding {
    let address: IPAddress
    let refusal: String
    /// False for a standby's static address.
    var isOnUnknownHost: Bool = false
  }

  /// The new addresses that this host has as static ones, although another node will hold them.
  private(set) var ownCopies: [Finding] = []
  private var searches: [AddressSearch]
  private let context: NodeContext

  init(new file: ClusterConfiguration, _ context: NodeContext) {
    self.context = context
    let known: Set<IPAddress> = context.cluster.virtualAddresses.subtracting(context.withheldAddresses)
    let routers: [VirtualRouterConfiguration] = file.virtualRouters(for: context.name)
    let node: Node = context.driver.node
    searches = AddressSearch.all(for: routers, except: known, on: context.driver.interfaces)
    for index in searches.indices { searches[index].suspectStandbys(of: node, at: .now()) }
    ownCopies = ExpectedHolders(seenFrom: node, at: .now()).ownStaticCopies(under: routers, except: known).map {
      router, address in
      Finding(address: address, refusal: Self.refusal(of: address, in: router, onStandby: context.name.rawValue))
    }
  }

  /// The addresses whose network can be asked.
  var probedAddresses: Set<IPAddress> { Set(searches.flatMap(\.addresses).map(\.ip)) }

  /// Returns at once if no address is new, and otherwise probes on another thread.
  nonisolated(nonsending) func findings() async throws -> [Finding] {
    guard !searches.isEmpty else { return ownCopies }
    let conflicts: [AddressSearch.Conflict] = try await WorkerThread.reader.run {
      [searches, host = context.driver.host] in
      try host.findConflicts(searches)
    }
    return ownCopies + conflicts.sorted { $0.address < $1.address }.map(Self.finding)
  }

  private static func finding(_ conflict: AddressSearch.Conflict) -> Finding {
    let address: IPAddress = conflict.address.ip
    if let standby = conflict.standby {
      return Finding(address: address, refusal: refusal(of: address, in: conflict.virtualRouter, onStandby: standby))
    }
    let refusal: String = "\(conflict.sentence) (correct the address, or remove it from that host)"
    return Finding(address: address, refusal: refusal, isOnUnknownHost: true)
  }

  private static func refusal(of address: IPAddress, in router: String, onStandby node: String) -> String {
    "\(router): the standby \(node) already has \(address) as a static address (correct the address; or force the reload "
      + "on \(node), which then serves it until the holder has it, and delete it from \(node)'s network configuration)"
  }
}
