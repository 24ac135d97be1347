import Configuration
import NetworkTypes
import ProblemTypes
import Status
import TextOutput

/// Advertisements that are lost between two nodes, and where. vipd knows of the loss from the other nodes' hellos,
/// which firewalls do not affect. If the doctor sees the advertisements at the link layer, this host drops them.
///
/// A "link" here is not an interface, but a pair of nodes in which `to` does not receive the advertisements of `from`.
struct LinkFindings: Sendable {
  let context: DoctorContext
  let status: NodeStatus
  /// The VRRP packets on the network. Nil if the doctor has not listened.
  let observations: [Observation]?

  func findings() async -> [Problem] {
    // If this host's firewall blocks outgoing advertisements, that one finding explains all losses from this node.
    let outgoingBlock = status.health.problems.first { $0.kind == .firewall }
    // So does the status's finding that this host's IP packets are dropped.
    let isCutOff = status.summary.problems.contains { $0.kind == .noIPContact && $0.fix.host == status.node }
    let cannotSend = outgoingBlock != nil || isCutOff
    // So does a second card, at which the advertisements arrive.
    let hasSecondCard: Bool = KernelSettings(context: context).answersARPOnSeveralCards
    let otherLosses = links.filter { link in
      let isExplained = (cannotSend && link.from == status.node) || (hasSecondCard && link.to == status.node)
      return !isExplained && !isDroppedHere(link)
    }
    var findings = silentNetworks + combinedFindings(for: otherLosses)
    let senders = links.filter(isDroppedHere).map(\.from)
    if !senders.isEmpty {
      let seen = "advertisements of \(senders.inWords) reach this host, but its kernel drops them"
      findings.append(await firewallFinding(.input, seen: seen))
    }
    if let outgoingBlock {
      findings.append(await firewallFinding(.output, seen: outgoingBlock.text))
    }
    return findings
  }

  private static let risk = "if vipd's own messages between the nodes are lost too, two nodes hold the address"

  /// The links that ``silentNetworks`` does not explain.
  private var links: [OneWayLinkStatus] {
    let explained = silentNetworks.map(\.virtualRouter)
    return status.virtualRouters.flatMap { router in
      router.oneWayLinks.filter { link in
        !explained.contains(router.name) || link.cause != nil || isDroppedHere(link, in: router)
      }
    }.uniqued
  }

  /// The status's suspicions of a missing VLAN, unless the doctor has seen the missing advertisements arrive.
  private var silentNetworks: [Problem] {
    status.summary.problems.filter(\.isAboutSilentNetwork).compactMap { problem in
      let routers = status.virtualRouters.filter { $0.name == problem.virtualRouter }
      let isFirewall = routers.contains { router in
        router.oneWayLinks.contains { isDroppedHere($0, in: router) }
      }
      if isFirewall, problem.subject == status.node { return nil }
      var finding = problem
      finding.severity = .error
      finding.subject = problem.address
      finding.consequence =
        "clients cannot reach the node at fault, and the address leaves it only if a check fails"
      return finding
    }
  }

  // MARK: This host's firewall

  private func isDroppedHere(_ link: OneWayLinkStatus) -> Bool {
    status.virtualRouters.contains { router in
      router.oneWayLinks.contains(link) && isDroppedHere(link, in: router)
    }
  }

  /// Whether the doctor has seen the advertisements that this virtual router misses. One on another network may have the
  /// same VRID.
  private func isDroppedHere(_ link: OneWayLinkStatus, in router: VirtualRouterStatus) -> Bool {
    guard link.to == status.node, link.cause == nil,
      let sender = context.peers.first(where: { $0.name.rawValue == link.from }),
      let entry = context.routers.first(where: { $0.name.rawValue == router.name })
    else { return false }
    let source = context.configuration.address(of: sender, in: entry, router.family)
    let interface = context.interfaces.first { $0.name == router.interface }
    let ownAddresses = Set(context.interfaces.flatMap(\.addresses).map(\.ip))
    return (observations ?? []).contains { observation in
      guard observation.advertisement?.vrid == entry.advertisedVRID else { return false }
      let packet = observation.packet
      // IPv6 multicast is sent from link-local addresses, which are not in the file.
      let isForeignLinkLocal = packet.source.isLinkLocal && !ownAddresses.contains(packet.source)
      let isFromNeighbor = isForeignLinkLocal && packet.interfaceIndex == interface?.index
      let isFromSender = packet.source == source || isFromNeighbor
      let isForThisHost = !packet.destination.isUnicast || ownAddresses.contains(packet.destination)
      return isFromSender && isForThisHost
    }
  }

  private func firewallFinding(_ hook: FirewallTool.Hook, seen: String) async -> Problem {
    let tools = await FirewallTool.ofThisHost(hook, context.vrrpInterfaces)
    var commands = tools.flatMap { $0.commands(accepting: hosts(at: hook), at: hook) }
    // A node whose firewall refuses all its packets is a standby, and sends no advertisements. Only its datagrams can
    // show it that the firewall has opened.
    if hook == .output, status.health.problems.contains(where: { $0.subject == Problem.allPackets }) {
      let peers = context.peers.flatMap(\.addresses).map(\.description)
      commands += tools.flatMap { $0.commands(accepting: peers, at: hook, .channel) }
    }
    // A strict reverse path filter also drops packets if the route to their sender uses another interface.
    let isStrict = hook == .input && KernelSettings(context: context).hasStrictReversePathFilter
    if isStrict { commands.append("ip route") }
    return Problem(
      .firewall, .error, hook == .input ? "incoming VRRP" : "outgoing VRRP", seen: seen,
      why: Self.risk, advice: isStrict ? Self.routeAdvice : Self.ruleAdvice(for: tools),
      fix: commands.isEmpty ? ["nft list ruleset"] : commands)
  }

  private static let routeAdvice =
    "rp_filter is 1 (strict) here: the route to each other node must use the interface of VRRP"

  private static func ruleAdvice(for tools: [FirewallTool]) -> String {
    let advice = "let the firewall of every node accept IP protocol 112; these commands are for this node"
    guard tools.contains(where: \.isTemporary) else { return advice }
    return advice + ". They last until the next boot, so also add them to your firewall's configuration"
  }

  /// Where advertisements come from, or where this node sends them.
  private func hosts(at hook: FirewallTool.Hook) -> [String] {
    let all = context.routers.flatMap { router in
      router.families.flatMap { family -> [String] in
        if router.transport == .multicast, hook == .output { return ["\(family.vrrpGroup)"] }
        // IPv6 multicast is sent from link-local addresses, which are not in the file.
        if router.transport == .multicast, family == .ipv6 { return ["fe80::/10"] }
        return context.peers.filter { peer in router.candidates.contains { $0.node == peer.name } }
          .compactMap { context.configuration.address(of: $0, in: router, family)?.description }
      }
    }
    return Set(all).sorted()
  }

  // MARK: Losses elsewhere

  private static let remoteDoctorAdvice =
    "the doctor there shows the cause; if that is a firewall, it prints the missing rule"

  /// The findings for one-way links. Other nodes that miss this node's advertisements probably lack the same firewall
  /// rule, so they are one finding.
  private func combinedFindings(for links: [OneWayLinkStatus]) -> [Problem] {
    let lost = links.filter(isLostElsewhere)
    let others = links.filter { link in !isLostElsewhere(link) }
    guard lost.count > 1 else { return links.map(finding) }
    let receivers = lost.map(\.to).sorted().inWords
    let common = Problem(
      .oneWay, .error, "\(status.node) → \(receivers)",
      seen: "\(receivers) do not receive the advertisements of \(status.node)", why: Self.risk,
      advice: Self.remoteDoctorAdvice,
      fix: ["vipctl doctor"],
      on: receivers)
    return [common] + others.map(finding)
  }

  private func isLostElsewhere(_ link: OneWayLinkStatus) -> Bool { link.from == status.node && link.cause == nil }

  private func finding(_ link: OneWayLinkStatus) -> Problem {
    var finding = Problem(
      .oneWay, .error, "\(link.from) → \(link.to)",
      seen: "\(link.to) does not receive the advertisements of \(link.from)", why: Self.risk, fix: ["vipctl doctor"],
      on: link.to)
    switch link.cause {
    case nil where link.to == status.node && observations != nil:
      finding.text += ", which do not reach its host"
      finding.consequence =
        "the firewall of \(link.from) or the network drops them, or another host has the address of \(link.to); \(Self.risk)"
      finding.fix.commands = [Problem.showAdvertisements]
    case .file:
      finding.text += ": its cluster file does not name \(link.from)"
      finding.fix.commands = ["vipctl reload"]
    case .vrid:
      finding.text += ": their cluster files have different VRIDs"
      finding.fix.advice = "`vipctl edit` gives all nodes the same file"
      finding.fix.commands = ["grep -n vrid \(context.file.path.shellWord)"]
    case nil where link.to == status.node:
      finding.fix.advice = "as root, and without `--listen 0`, the doctor sees where they are lost"
      finding.fix.commands = ["sudo vipctl doctor"]
    case nil: finding.fix.advice = Self.remoteDoctorAdvice
    }
    if finding.fix.host == status.node { finding.fix.host = nil }
    return finding
  }
}
