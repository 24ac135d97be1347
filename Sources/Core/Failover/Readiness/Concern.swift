// The one policy for the question "may the addresses go to that node?". The status and all commands ask it. The election
// never does, because a doubtful holder is better than none.

import NetworkTypes

/// A reason why clients may suffer if a node gets the addresses.
public enum Concern: Sendable, Hashable, Codable {
  /// The node fails a check, or is drained or demoted.
  case unfit(fault: String)
  /// The last run of a check has failed, and `fall` still tolerates that. On a standby, the holder does not share it.
  case failedRun(check: String)
  /// The node lacks a default route that it has had, and its counterpart in the move has not lost its own.
  case lostRoute(gap: RouteGap)
  /// No IP packets pass between the node and the holder. `diagnosis` says which of them is likely at fault.
  /// `cause` is set if that is known, and not just the symptom.
  case noIPContact(holder: String, diagnosis: String, cause: String? = nil)
  /// Only the node's Ethernet frames reach the holder.
  case mute(holder: String)
  /// The node receives nothing from the holder on the addresses' network, although a third node does.
  case silentNetwork(holder: String)
  /// No other node could connect to this port, such as `port 443`.
  case closedPort(port: String)
  /// The node follows no holder. A firewall may drop only VRRP.
  case missesAdvertisements(holder: String)
  /// The node's cluster file lacks this address of the holder. Unless the reports have settled, it may just be arriving.
  case missingAddress(address: IPAddress, isSettled: Bool)
  /// The node's demotion has expired, and nothing has shown that it works.
  case unprovenRepair
  /// The node has not been healthy for its failback delay yet.
  case probation
  /// No node has tested this port since the command began, or since a vipd has started.
  case unsurveyedPort(port: String)
  /// The node's good results may be older than the command.
  case oldEvidence

  /// The names in the status's JSON.
  private enum CodingKeys: String, CodingKey {
    case unfit, mute, probation
    case failedRun = "failed_run"
    case lostRoute = "lost_route"
    case noIPContact = "no_ip_contact"
    case silentNetwork = "silent_network"
    case closedPort = "closed_port"
    case missesAdvertisements = "misses_advertisements"
    case missingAddress = "missing_address"
    case unprovenRepair = "unproven_repair"
    case unsurveyedPort = "unsurveyed_port"
    case oldEvidence = "old_evidence"
  }

  private enum MissingAddressCodingKeys: String, CodingKey {
    case address
    case isSettled = "settled"
  }

  /// Who asks.
  public enum Gate: Sendable, CaseIterable {
    /// The status, about the successor: is it "ready"?
    case status
    /// `vipctl wait`, about the successor.
    case wait
    /// `vipctl wait`, about its own node and the holder. It judges their health by their checks, since a replica is unfit.
    case waitOnOthers
    /// `vipctl drain` and `vipctl move`.
    case handover
    /// A cluster file that removes the holder. The successor gets that file too.
    case removal
    /// A handover or a removal while clients get no service.
    case rescue
  }

  /// What a concern means to a gate. A worse effect compares as greater.
  public enum Effect: Sendable, Comparable {
    case none
    /// The concern may end within seconds, so the command waits for that.
    case delay
    case refusal
  }

  /// One concern's effect on each gate.
  private struct Policy {
    let status, wait, waitOnOthers, handover, removal, rescue: Effect
  }

  /// The whole policy. A new concern or gate does not compile until each of its cells is decided.
  private var policy: Policy {
    switch self {
    case .unfit:
      Policy(
        status: .refusal, wait: .delay, waitOnOthers: .none, handover: .refusal, removal: .refusal, rescue: .refusal)
    // The status ignores single runs, as `fall` asks. The signs of an outage may come from the node that is failing.
    case .failedRun:
      Policy(status: .none, wait: .delay, waitOnOthers: .delay, handover: .delay, removal: .delay, rescue: .delay)
    case .lostRoute(.brief), .silentNetwork, .closedPort:
      Policy(status: .refusal, wait: .delay, waitOnOthers: .delay, handover: .delay, removal: .delay, rescue: .delay)
    case .lostRoute(.lasting):
      Policy(
        status: .refusal, wait: .delay, waitOnOthers: .delay, handover: .refusal, removal: .refusal, rescue: .refusal)
    case .noIPContact, .mute:
      Policy(
        status: .refusal, wait: .delay, waitOnOthers: .none, handover: .refusal, removal: .refusal, rescue: .refusal)
    // A handover uses hellos, and needs no advertisement.
    case .missesAdvertisements:
      Policy(status: .refusal, wait: .delay, waitOnOthers: .none, handover: .none, removal: .none, rescue: .none)
    case .missingAddress(_, isSettled: true):
      Policy(status: .refusal, wait: .delay, waitOnOthers: .none, handover: .delay, removal: .none, rescue: .none)
    case .missingAddress(_, isSettled: false):
      Policy(status: .none, wait: .delay, waitOnOthers: .none, handover: .delay, removal: .none, rescue: .none)
    case .unprovenRepair:
      Policy(status: .refusal, wait: .delay, waitOnOthers: .none, handover: .refusal, removal: .refusal, rescue: .none)
    case .probation:
      Policy(status: .none, wait: .delay, waitOnOthers: .none, handover: .none, removal: .none, rescue: .none)
    // `wait` awaits new evidence from more nodes than the successor.
    case .unsurveyedPort, .oldEvidence:
      Policy(status: .none, wait: .none, waitOnOthers: .none, handover: .delay, removal: .delay, rescue: .none)
    }
  }

  public func effect(on gate: Gate) -> Effect {
    switch gate {
    case .status: policy.status
    case .wait: policy.wait
    case .waitOnOthers: policy.waitOnOthers
    case .handover: policy.handover
    case .removal: policy.removal
    case .rescue: policy.rescue
    }
  }

  /// Whether nothing is known against the node, and only a result is still to come.
  public var isMissingEvidence: Bool {
    if case .unsurveyedPort = self { true } else { self == .oldEvidence }
  }

  public var isUnfit: Bool {
    if case .unfit = self { true } else { false }
  }

  public var isFailedRun: Bool {
    if case .failedRun = self { true } else { false }
  }

  /// The port, if this concern is that it is closed.
  public var closedPort: String? {
    if case .closedPort(let port) = self { port } else { nil }
  }
}
