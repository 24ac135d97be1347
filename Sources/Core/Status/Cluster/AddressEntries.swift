// Orders a status for a reader: the addresses that fail come first, each with its causes.

import NetworkTypes
import ProblemTypes

/// The addresses and problems of a summary, grouped and sorted for the status page.
public struct AddressEntries {
  /// Virtual routers that have the same problems.
  public struct Entry {
    public var addresses: [AddressSummary]
    /// The shared problems, whose texts do not repeat the address.
    public var problems: [Problem]
  }

  /// The problems that belong to no address. If there is only one virtual router, all problems are listed here.
  public private(set) var general: [Problem]
  public private(set) var entries: [Entry] = []

  /// - Parameter routers: this node's virtual routers, which name their trackers.
  public init(_ summary: ClusterSummary, routers: [VirtualRouterStatus]) {
    general = summary.problems
    guard summary.addresses.count > 1 else {
      entries = [Entry(addresses: summary.addresses, problems: [])]
      return
    }
    for address in summary.addresses.sorted(by: { $0.sortKey.lexicographicallyPrecedes($1.sortKey) }) {
      let own = summary.problems.filter { $0.belongs(to: address, among: routers) }
      general.removeAll(where: own.contains)
      add(address, with: own.map { $0.withoutName(of: address) }.merged)
    }
    entries.sort { $0.rank < $1.rank }
  }

  private mutating func add(_ address: AddressSummary, with problems: [Problem]) {
    if let index = entries.firstIndex(where: { $0.problems == problems }) {
      entries[index].addresses.append(address)
    } else {
      entries.append(Entry(addresses: [address], problems: problems))
    }
  }
}

extension AddressEntries.Entry {
  /// The sort order: the worst failure first, and then entries with problems before those without.
  fileprivate var rank: (AddressSummary.State, Int) {
    let worst = addresses.map(\.state).reduce(.held, min)
    return (worst, problems.isEmpty ? 1 : 0)
  }
}

extension AddressSummary {
  /// The sort order: failing addresses first, then IPv4 before IPv6, then by number.
  fileprivate var sortKey: [UInt8] {
    let bytes = addresses.first.flatMap { IPAddress($0)?.bytes } ?? []
    return [state < .held ? 0 : 1, UInt8(bytes.count)] + bytes
  }
}

extension Problem {
  /// Whether this problem is listed with `address`. A check that several addresses share is listed only with the
  /// failing addresses.
  fileprivate func belongs(to address: AddressSummary, among routers: [VirtualRouterStatus]) -> Bool {
    guard kind == .tracker, let subject else { return virtualRouter == address.virtualRouter }
    let users = Set(routers.filter { $0.trackers?.contains(subject) == true }.map(\.name))
    guard users.contains(address.virtualRouter) else { return false }
    return users.count == 1 || address.state.isFailure
  }

  fileprivate func withoutName(of summary: AddressSummary) -> Problem {
    let rest = text.trimmingPrefix("\(summary.title): ").trimmingPrefix("\(summary.virtualRouter): ")
    return Problem(kind, severity: severity, node: node, String(rest), advice: fix.advice)
  }
}
