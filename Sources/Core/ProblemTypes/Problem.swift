// Defines `Problem`, which the status, the live page, `probe`, `doctor`, the metrics, and the alerts all show. Code
// must branch on a problem's kind, never on its text.
//
// Problems are not stored. They are derived from the current state on each request, so a problem disappears with its
// cause. `not_reloaded` is derived from the last reload, so it lasts until the next one.

import TextOutput

/// Something that is wrong with an address, a node, or a host, and how to fix it.
public struct Problem: Codable, Sendable, Hashable, CustomStringConvertible {
  public var kind: Kind
  public var severity: Severity
  /// The node that has the problem. Nil if the problem concerns all nodes, or is part of a node's report about itself.
  public var node: String?
  /// The affected virtual router; nil if the problem is not specific to one.
  public var virtualRouter: String?
  /// The affected IP address, without a prefix length.
  public var address: String?
  /// Anything else that the problem is about: a node, a tracker, an interface, a file, or a setting.
  public var subject: String?
  /// The sender whose packets the node `subject` does not receive; nil for all other problems.
  public var peer: String?
  /// One sentence, without the node and the fix: `proxy fails: connection refused`.
  public var text: String
  /// Why the problem matters, if `text` does not say so.
  public var consequence: String?
  public var fix: Fix

  public init(
    _ kind: Kind, severity: Severity = .warning, node: String? = nil, virtualRouter: String? = nil,
    address: String? = nil, subject: String? = nil, _ text: String, advice: String? = nil
  ) {
    self.kind = kind
    self.severity = severity
    self.node = node
    self.virtualRouter = virtualRouter
    self.address = address
    self.subject = subject
    self.text = text
    fix = Fix(advice: advice, commands: [])
  }

  /// The subject of a ``Kind/firewall`` that refuses the UDP datagrams between the nodes as well as VRRP.
  public static let allPackets = "VRRP and UDP"

  /// The condition in the advice for a restart that may move the addresses.
  public static let restartCondition = "if the node is the holder, first check that its successor is ready"
  /// A command that prints the next ten advertisements.
  public static let showAdvertisements: String = "tcpdump -n -v -c 10 -i any proto 112"

  /// Whether this problem says that no packets at all arrive at its node.
  public var isAboutReceivingNothing: Bool { kind == .oneWay && subject == nil && virtualRouter == nil }

  /// Whether this problem of the summary says that some nodes do not hear each other at all on one address's network.
  public var isAboutSilentNetwork: Bool { kind == .oneWay && address != nil }

  /// Whether this problem says that the node `subject` does not receive the advertisements of the node `peer`.
  public var isAboutLostAdvertisements: Bool { peer != nil }

  /// The text, and the advice in parentheses.
  public var sentence: String {
    guard let advice = fix.advice else { return text }
    return "\(text) (\(advice))"
  }

  /// The node and the sentence: `web1: drained by an admin (vipctl resume)`
  public var description: String {
    guard let node else { return sentence }
    return "\(node): \(sentence)"
  }

  enum CodingKeys: String, CodingKey {
    case kind, severity, node, address, subject, peer, text, consequence, fix
    case virtualRouter = "virtual_router"
  }

  public enum Severity: String, Codable, Sendable, Hashable, CaseIterable {
    /// The finding is only informational: everything works.
    case note
    /// No address is known to fail, but the next failure may cause an outage.
    case warning
    /// Something on a host does not work. Only `vipctl doctor` finds these, and does not know whether clients notice.
    case error
    /// An address fails, or may fail.
    case critical
  }

  /// What an admin can do about a problem.
  ///
  /// People paste commands during an outage, and a diagnosis can be wrong. So a command only shows something, or adds
  /// something that does no harm where it was not needed. Any other change is described in words.
  public struct Fix: Codable, Sendable, Hashable {
    /// What to change, in words.
    public var advice: String?
    /// Harmless shell commands, to run in this order. If `advice` is set, their output shows whether it applies.
    public var commands: [String]
    /// Where to run the commands; nil for the host that reports the problem.
    public var host: String?
  }
}

extension [Problem] {
  /// The most severe problems first, and otherwise in the same order.
  public var worstFirst: [Problem] {
    Problem.Severity.allCases.reversed().flatMap { severity in filter { $0.severity == severity } }
  }

  /// The problems for display: a problem that several nodes report in the same words appears once, and its `node` names
  /// them all.
  public var merged: [Problem] {
    func withoutNode(_ problem: Problem) -> Problem {
      var common = problem
      common.node = nil
      common.fix.host = nil
      return common
    }
    let groups = Dictionary(grouping: self, by: withoutNode)
    return map(withoutNode).uniqued.map { common in
      let alike = groups[common] ?? []
      let nodes = alike.compactMap(\.node).uniqued
      let hosts = alike.compactMap(\.fix.host).uniqued
      var problem = common
      problem.node = nodes.isEmpty ? nil : nodes.inWords
      // Name no host if this host has the problem too, because the commands can then be run here.
      problem.fix.host = hosts.count == alike.count ? hosts.inWords : nil
      return problem
    }
  }
}
