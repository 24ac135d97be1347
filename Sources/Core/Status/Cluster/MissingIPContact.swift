import NetworkTypes
import ProblemTypes
import TextOutput

/// The standbys that receive a holder's Ethernet frames, but neither its VRRP nor its UDP packets.
///
/// The election ignores this, because the hellos still arrive. But if a switch or a hypervisor drops a node's IP
/// packets, clients cannot reach that node either. Both ends of a link report it, so that every node knows.
struct MissingIPContact {
  let holder: String
  let standbys: [String]
  /// The nodes that are likely at fault, because only the other side exchanges UDP with a third node.
  let suspects: [String]
  /// The first standby's report that the packets arrive at its other card; nil unless each standby reports that.
  let wrongCard: Problem?

  /// Nil if no node reports such a link.
  ///
  /// - Parameter problems: the problems that the live nodes report, each with its node.
  init?(of holder: String, in problems: [Problem]) {
    let reports = problems.filter { [.noIPContact, .isolatedPeer].contains($0.kind) && $0.peer == holder }
    guard !reports.isEmpty, !problems.muteNodes.contains(holder) else { return nil }
    self.holder = holder
    standbys = reports.compactMap(\.subject).uniqued.sorted()
    let explained: [Problem] = reports.filter { $0.fix.advice != nil }
    wrongCard = Set(explained.compactMap(\.subject)).count == standbys.count ? explained.first : nil
    let connected = reports.filter { $0.kind == .isolatedPeer }.compactMap(\.node)
    if connected.contains(holder) {
      suspects = standbys.filter { !connected.contains($0) }
    } else {
      suspects = connected.isEmpty ? [] : [holder]
    }
  }

  /// The standbys that should not get the addresses.
  ///
  /// There are none if all of two or more live peers are affected. Then the holder is the suspect, and must be able to
  /// leave, or a filter drops only vipd's packets, and the cluster lives on frames.
  func riskyStandbys(among members: [ReportedRole]) -> [String] {
    guard suspects != [holder] else { return [] }
    let peers = members.filter { $0.node != holder }
    // Only a Backup can say that it misses advertisements.
    let areAllAffected = peers.filter { $0.state == .backup }.allSatisfy { standbys.contains($0.node) }
    let isStandbySuspected = suspects.contains(where: standbys.contains)
    return peers.count >= 2 && areAllAffected && !isStandbySuspected ? [] : standbys
  }

  /// Whether `other` only repeats one of these links from its other end, because both nodes hold addresses.
  func covers(_ other: MissingIPContact) -> Bool {
    let isSameLink = other.standbys == [holder] && standbys.contains(other.holder)
    let takesPrecedence = standbys.count > 1 || holder < other.holder
    return isSameLink && takesPrecedence
  }

  var problem: Problem {
    if let wrongCard {
      return Problem(.wrongCard, node: wrongCard.subject, wrongCard.text, advice: wrongCard.fix.advice)
    }
    let ends = "\(holder) and \(standbys.count > 1 ? "the standbys " : "")\(standbys.inWords)"
    let place = suspects.isEmpty ? "on both sides" : "there"
    var problem = Problem(
      .noIPContact, subject: ends, "no IP packets pass between \(ends), and \(blame)",
      advice: "\(place), check that the firewall, the switch port, and the hypervisor pass VRRP and UDP port "
        + "\(EnvelopeTransport.udpPort); `vipctl doctor` tests the firewall")
    if suspects.count == 1 { problem.fix.host = suspects[0] }
    return problem
  }

  private var blame: String {
    if suspects.isEmpty { return "either \(standbys.count > 1 ? "side" : "node") may be at fault" }
    return "\(suspects.inWords) \(suspects.count > 1 ? "are" : "is") likely at fault"
  }
}
