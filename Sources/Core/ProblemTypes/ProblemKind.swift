import TextOutput

extension Problem {
  /// The identifier by which code and alerts tell problems apart, and what such a problem means.
  ///
  /// Only the name is compared and encoded. Not an enum, because a node may report kinds that the program that reads
  /// them does not know yet.
  public struct Kind: RawRepresentable, Codable, Sendable, Hashable, ExpressibleByStringLiteral {
    public let rawValue: String
    /// The problem in a few words, for alerts, metrics, and the first line of the status. It has no details that change
    /// while the problem lasts.
    public let headline: @Sendable (Terms) -> String
    /// Why the problem matters.
    public let consequence: String
    public let commands: Commands
    /// Which addresses may not answer because of the problem; nil if it says nothing about that.
    public let doubt: Doubt?
    /// Whether the problem is between two nodes, which both report it.
    public let isMutual: Bool
    /// Whether the problem affects clients if its node is the holder.
    public let isCriticalOnHolder: Bool
    /// Whether a problem of this kind only follows from the other problem, so that the status omits it.
    public let followsFrom: @Sendable (_ problem: Problem, _ other: Problem) -> Bool

    init(
      _ name: String, headline: @escaping @Sendable (Terms) -> String, why consequence: String,
      commands: Commands = .here([]), doubt: Doubt? = nil, isMutual: Bool = false, isCriticalOnHolder: Bool = false,
      followsFrom: @escaping @Sendable (Problem, Problem) -> Bool = { _, _ in false }
    ) {
      rawValue = name
      self.headline = headline
      self.consequence = consequence
      self.commands = commands
      self.doubt = doubt
      self.isMutual = isMutual
      self.isCriticalOnHolder = isCriticalOnHolder
      self.followsFrom = followsFrom
    }

    /// The catalog's entry with this name, or else a kind with general wording.
    public init(rawValue name: String) {
      let known = Self.catalog.first { $0.rawValue == name }
      self = known ?? Self(name, headline: { "\($0.node) reports a problem of the kind \(name)" }, why: mayBeUnable)
    }

    public init(stringLiteral: String) { self.init(rawValue: stringLiteral) }

    static let catalog: [Self] = doubts + nodeFaults + unranked
  }

  /// The commands that `vipctl doctor` suggests, which show more than the problem's own text.
  public enum Commands: Sendable {
    /// These commands, on whichever node has the problem. None if other problems have the causes.
    case anywhere([String])
    /// These commands if this node has the problem, and `vipctl doctor` if another one has.
    case here([String])
    /// A command that shows whether vipd runs. An admin may have stopped it on purpose.
    case serviceStatus
    /// The commands that repeat the health check.
    case healthCheck
    /// `vipctl check` with this node's cluster file, and `vipctl doctor` on another node.
    case fileCheck
  }

  /// The addresses that a problem puts in doubt. It may still be only a warning, because any host on the network can
  /// cause some of these problems with a few packets.
  public enum Doubt: Sendable {
    /// Those of the problem's virtual router.
    case virtualRouter
    /// The problem's own address.
    case address
    /// The problem's own address, unless its node is the holder.
    case addressOnStandby
    /// All that the problem's node holds, unless the problem is limited to one virtual router.
    case wholeHolder
  }

  /// The names that a headline can use.
  public struct Terms {
    let problem: Problem
    /// All nodes that have the problem: `web1 and web2`.
    let nodes: String
    let isPlural: Bool
    /// The addresses of the problem's virtual router.
    let addresses: String
    /// Those of ``addresses`` for which `verify` fails.
    let unanswered: String

    var node: String { problem.node ?? "a node" }
    var address: String { problem.address ?? "an address" }
    var subject: String? { problem.subject }

    public init(of problem: Problem, on nodes: [String], addresses: String?, unanswered: String?) {
      self.problem = problem
      self.nodes = nodes.isEmpty ? problem.node ?? "a node" : nodes.inWords
      isPlural = nodes.count > 1
      self.addresses = addresses ?? problem.address ?? "an address"
      self.unanswered = unanswered ?? problem.address ?? "an address"
    }

    /// A noun, followed by the subject if there is one: `the service web`.
    func named(_ noun: String) -> String { subject.map { "\(noun) \($0)" } ?? noun }
  }
}
