import Configuration
import NetworkTypes
import ProblemTypes

/// What the cluster file on disk means, beside the one in effect: what a restart would do, and which addresses this node
/// leaves out. The status, `drain`, `wait`, and the start all read this one value.
public struct FileLedger: Sendable {
  /// Enough for an edit on disk to outlast the files of a rollout and its rollback.
  private static let maxRefusals: Int = 4

  /// A valid file that differs from the one in effect.
  public struct Edit: Sendable, Equatable {
    public let file: ClusterConfiguration
    /// The node as which the next vipd would run; nil if it would find none.
    public let node: NodeName?
    /// Why no reload could apply the file, even by force; nil if one could.
    public let rejection: String?

    public init(_ file: ClusterConfiguration, node: NodeName?, rejection: String?) {
      self.file = file
      self.node = node
      self.rejection = rejection
    }
  }

  /// How the files on disk differ from those in effect.
  public enum DiskState: Sendable, Equatable {
    case unchanged
    case edited(Edit)
    /// The cluster file was edited, and the next vipd could not load it.
    case invalid
    /// Files must be restored. That comes before any edit, because a reload would fail.
    case unreadable([Problem])
    /// The cluster file could not be read in time.
    case unknown
  }

  public enum Event: Sendable {
    /// - Parameter begin: when vipd began to read the files.
    case examined(DiskState, begin: Instant)
    /// The file on disk was tried, and other hosts have these of its new addresses.
    case tried(ClusterConfiguration, isRefused: Bool, inUse: Set<IPAddress>)
    /// A reload has failed, for this reason.
    case rejected(String)
    case applied(ClusterConfiguration, withholding: Set<IPAddress>, isRollback: Bool = false)
    /// The running holder's file lacks these addresses, so another host may have got them.
    case suspected(Set<IPAddress>)
    case probed(WithheldAddresses.Probe)
  }

  /// What the next vipd would make of the files on disk.
  public enum RestartOutlook: Sendable, Equatable {
    case same
    case appliesUntriedFile
    case appliesRefusedFile
    case failsOnInvalidFile
    case failsWithoutNode
    case lacksFiles([Problem])
    case unknown
  }

  private struct Refusal {
    let file: ClusterConfiguration
    var inUse: Set<IPAddress>
    /// Whether the file has been applied anyway. That ends the refusal, unless a rollback undoes it.
    var isOverruled: Bool = false
  }

  public private(set) var withheld: WithheldAddresses
  /// Why the last reload has failed, and when; nil if it has succeeded, or its edit was undone.
  private var lastRejection: (reason: String, time: Instant)?
  private var disk: DiskState = .unchanged
  /// The files that their last trial has refused, the oldest first.
  private var refusals: [Refusal] = []
  private var inEffect: Set<IPAddress>
  private let path: String

  /// The ledger at the start of vipd.
  ///
  /// - Parameter saved: the ``addressesInUse`` of the previous vipd.
  public init(path: String, inEffect file: ClusterConfiguration, saved: Set<IPAddress>) {
    self.path = path
    inEffect = file.virtualAddresses
    withheld = WithheldAddresses(saved.intersection(file.virtualAddresses))
  }

  public mutating func handle(_ event: Event, at now: Instant) {
    switch event {
    case .examined(let state, let begin):
      if state != .unknown || disk == .unchanged { disk = state }
      if state == .unchanged, withheld.all.isEmpty, lastRejection?.time ?? now <= begin { lastRejection = nil }
    case .tried(let file, let isRefused, let inUse):
      refusals.removeAll { $0.file == file }
      forgetUse(of: file.virtualAddresses)
      if isRefused { refusals = refusals.suffix(Self.maxRefusals - 1) + [Refusal(file: file, inUse: inUse)] }
    case .rejected(let reason): lastRejection = (reason, now)
    case .applied(let file, let addresses, let isRollback):
      if !isRollback { refusals.removeAll(where: \.isOverruled) }
      for index in refusals.indices { refusals[index].isOverruled = refusals[index].file == file }
      inEffect = file.virtualAddresses
      disk = .unchanged
      lastRejection = nil
      withheld = WithheldAddresses(addresses)
    case .suspected(let addresses): withheld.suspect(addresses)
    case .probed(let probe): forgetUse(of: withheld.record(probe, at: now))
    }
  }

  private mutating func forgetUse(of addresses: Set<IPAddress>) {
    for index in refusals.indices { refusals[index].inUse.subtract(addresses) }
  }

  // MARK: The answers

  public var rejection: String? { lastRejection?.reason }

  /// The addresses that were last seen on another host. The next vipd must leave them out, so they are saved.
  public var addressesInUse: Set<IPAddress> {
    Set(refusals.flatMap(\.inUse)).subtracting(inEffect).union(withheld.confirmed)
  }

  public var restartOutlook: RestartOutlook {
    switch disk {
    case .unchanged: return .same
    case .unknown: return .unknown
    case .invalid: return .failsOnInvalidFile
    case .unreadable(let problems): return .lacksFiles(problems)
    case .edited(let edit):
      guard edit.node != nil else { return .failsWithoutNode }
      let hasFailedTrial: Bool = refusals.contains { $0.file == edit.file && !$0.isOverruled }
      let isRefused: Bool = edit.rejection != nil || hasFailedTrial
      return isRefused ? .appliesRefusedFile : .appliesUntriedFile
    }
  }

  /// Why this node should not reboot now; nil if nothing is known against it.
  public var restartObstacle: String? {
    let cure: String = "`vipctl reload --dry-run` on that node shows why; correct the file, or undo the edit"
    switch restartOutlook {
    case .lacksFiles(let problems): return problems.first?.sentence
    case .unknown: return "vipd could not read \(path) in time (try again)"
    case .failsOnInvalidFile: return "\(path) is invalid, so vipd would not start again (\(cure))"
    case .failsWithoutNode:
      return "\(path) no longer names this node, so vipd would not start again (reload, or undo the edit)"
    case .appliesRefusedFile: return "a reload refuses \(path), but a restart or a reboot would apply it (\(cure))"
    case .same, .appliesUntriedFile:
      // The successor may have the same file, and know nothing of the other host.
      return withheld.confirmed.min().map { address in
        "a reload refuses \(path), because another host has \(address) (correct the file on all nodes, and reload)"
      }
    }
  }

  /// The warnings for the status.
  public var problems: [Problem] {
    let ofAddresses: [Problem] = withheld.confirmed.sorted().map { address in
      Problem(
        .refusedAddress, address: address.description,
        "it leaves out \(address), because another host has that address",
        advice: "correct this node's file, or remove the address from that host; "
          + "if that host must lose it, run `vipctl reload --force`")
    }
    return problemsOfFiles + ofAddresses
  }

  private var problemsOfFiles: [Problem] {
    let effect: String
    switch restartOutlook {
    case .same, .unknown: return []
    case .lacksFiles(let problems): return problems
    case .appliesUntriedFile: effect = "would apply it untried"
    case .appliesRefusedFile: effect = "would apply it, although a reload refuses it"
    case .failsOnInvalidFile: effect = "would fail, because it is invalid"
    case .failsWithoutNode: effect = "would fail, because it no longer names this node"
    }
    // The status shows the rejection itself.
    guard lastRejection == nil else { return [] }
    let text: String = "\(path) was edited but not reloaded, so a restart or a reboot \(effect)"
    return [Problem(.notReloaded, text, advice: "run `vipctl reload`, or undo the edit")]
  }
}
