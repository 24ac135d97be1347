// Computes a node's priority from the state of its trackers.

import NetworkTypes
import VRRP

/// A node's health for one virtual router: its priority, or why it does not participate.
public struct EffectivePriority: Sendable, Hashable {
  /// The configured priority plus all adjustments, limited to 1–254. An address owner always has 255.
  public var priority: Priority
  /// The trackers that currently change the priority, and by how much, in configuration order.
  public var adjustments: [TrackerWeight]
  /// Why a tracker keeps the node out of the election; nil if none does. A tracker that is not up does so if its weight
  /// is 0, or if its weight is negative and `releasesWhenUnhealthy` is set.
  public var blocker: ParticipationBlocker?

  /// - Parameters:
  ///   - trackers: whether each tracker is up. One that was not checked yet is missing and counts as down, so that a
  ///     node that has just started does not take over before it is known to be healthy.
  ///   - dynamicWeights: the adjustments that trackers report while they are up, in place of their weights.
  public init(
    of configuration: VirtualRouterConfiguration, trackers: [String: Bool], dynamicWeights: [String: Int] = [:]
  ) {
    self.init(
      of: configuration.priority, weights: configuration.trackers,
      releasesWhenUnhealthy: configuration.releasesWhenUnhealthy, dynamicWeights: dynamicWeights
    ) { trackers[$0] }
  }

  /// - Parameters:
  ///   - priority: the configured priority.
  ///   - weights: how trackers change the priority.
  ///   - releasesWhenUnhealthy: whether a failed tracker of negative weight also keeps the node from participating.
  ///   - isUp: whether the tracker with this name is up; nil if it was not checked yet.
  public init(
    of priority: Priority, weights: [TrackerWeight], releasesWhenUnhealthy: Bool = false,
    dynamicWeights: [String: Int] = [:], isUp: (String) -> Bool?
  ) {
    adjustments = []
    guard priority != .addressOwner else {
      self.priority = .addressOwner
      return
    }
    for tracker in weights {
      let result = isUp(tracker.tracker)
      if tracker.weight == 0, result != true, blocker == nil {
        blocker = result == nil ? .trackerUnchecked(tracker.tracker) : .trackerDown(tracker.tracker)
      }
      if tracker.isPrimary, result == false { blocker = .notPrimary(tracker.tracker) }
      if let adjustment = tracker.adjustment(isUp: result == true, dynamicWeight: dynamicWeights[tracker.tracker]) {
        adjustments.append(adjustment)
      }
    }
    let totalAdjustment = adjustments.reduce(0) { sum, adjustment in sum + adjustment.weight }
    self.priority = Priority(clamping: Int(priority.rawValue) + totalAdjustment)
    guard releasesWhenUnhealthy, blocker == nil else { return }
    let firstFailed = weights.first { $0.weight < 0 && isUp($0.tracker) != true }
    guard let name = firstFailed?.tracker else { return }
    blocker = isUp(name) == nil ? .trackerUnchecked(name) : .unhealthy(name)
  }

  /// Applies a demotion, and lists it among the adjustments.
  public mutating func demote(by step: Int) {
    let before = priority
    priority = before.demoted(by: step)
    guard priority != before else { return }
    adjustments.append(TrackerWeight(tracker: "demotion", weight: Int(priority.rawValue) - Int(before.rawValue)))
  }
}

extension Priority {
  /// This priority after a demotion. It does not fall below 2, so that the node still ranks before a drained one.
  public func demoted(by step: Int) -> Priority {
    guard self != .addressOwner, self != .least else { return self }
    return Priority(clamping: Swift.max(Int(rawValue) - step, 2))
  }
}

extension TrackerWeight {
  /// What this tracker adds to the priority now; nil if it adds nothing.
  fileprivate func adjustment(isUp: Bool, dynamicWeight: Int?) -> TrackerWeight? {
    if isUp, let dynamicWeight {
      return dynamicWeight == 0 ? nil : TrackerWeight(tracker: tracker, weight: dynamicWeight)
    }
    let applies = isUp ? weight > 0 : weight < 0
    return applies ? self : nil
  }
}

extension VirtualRouterConfiguration {
  /// The effective priority while every tracker is up.
  public var healthyPriority: Priority {
    EffectivePriority(of: priority, weights: trackers) { _ in true }.priority
  }

  /// All virtual addresses, in the order of the families.
  public var addresses: [VirtualAddress] { families.flatMap(\.addresses) }

  public func family(_ family: IPFamily) -> FamilyConfiguration? { families.first { $0.family == family } }

  /// The peer with this address.
  public func peer(at address: IPAddress) -> Peer? {
    family(address.family)?.peers.first { $0.address == address }
  }
}
