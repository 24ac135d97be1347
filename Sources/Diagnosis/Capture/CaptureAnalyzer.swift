// Finds problems in recorded advertisements, one packet after the other. Pure: time is an argument.

import ClusterConfiguration
import NetworkTypes
import VRRP
import VRRPWire

/// One packet, and the problems with it.
public struct Observation: Sendable, Hashable {
  /// Since 1970.
  public var time: Duration
  public var packet: ObservedPacket
  /// Nil if the packet is malformed.
  public var advertisement: Advertisement?
  /// The form of the checksum; nil if there is only one form, or the checksum is wrong.
  public var checksum: ChecksumForm?
  /// Why the packet is malformed.
  public var discarded: DiscardReason?
  /// A sentence for each problem.
  public var problems: [String]
}

/// Analyzes one recording, oldest packet first.
public struct CaptureAnalyzer: Sendable {
  private let configuration: ClusterConfiguration?
  /// The latest advertisement of each sender and VRID.
  private var latest: [(source: IPAddress, advertisement: Advertisement, at: Duration)] = []
  /// Two for each VRID and family. Source addresses can be forged.
  private static let mostSenders = 1024

  /// - Parameter configuration: the cluster file to compare the packets with.
  public init(configuration: ClusterConfiguration? = nil) { self.configuration = configuration }

  /// - Parameter time: the time of the packet, since 1970.
  public mutating func analyze(_ packet: ObservedPacket, at time: Duration) -> Observation {
    var observation = Observation(time: time, packet: packet, problems: [])
    do throws(DiscardedMessage) {
      let decoded = try Advertisement.decode(packet.payload, source: packet.source, destination: packet.destination)
      observation.advertisement = decoded.advertisement
      if decoded.advertisement.version == .v3, packet.source.family == .ipv4 {
        observation.checksum = decoded.checksumForm
      }
      observation.problems += problems(of: decoded.advertisement, in: packet)
      observation.problems += contradictions(to: decoded.advertisement, from: packet.source, at: time)
      observation.problems += mismatches(of: decoded.advertisement, in: packet)
    } catch {
      observation.discarded = error.reason
      observation.problems.append(error.reason.message)
    }
    return observation
  }

  /// Problems that one packet shows.
  private func problems(of advertisement: Advertisement, in packet: ObservedPacket) -> [String] {
    var problems: [String] = []
    if packet.hopLimit != 255 {
      problems.append("TTL \(packet.hopLimit), not 255: most routers discard it (RX-1)")
    }
    let group = packet.source.family.vrrpGroup
    if !packet.destination.isUnicast, packet.destination != group {
      problems.append("sent to \(packet.destination), but VRRP's group is \(group) (RX-10)")
    }
    if advertisement.password != nil {
      problems.append("the password is sent in clear text")
    }
    return problems
  }

  /// Differences from the other routers' advertisements.
  private mutating func contradictions(
    to advertisement: Advertisement, from source: IPAddress, at time: Duration
  ) -> [String] {
    latest.removeAll { $0.source == source && $0.advertisement.vrid == advertisement.vrid }
    if latest.count == Self.mostSenders { latest.removeFirst() }
    defer { latest.append((source, advertisement, time)) }
    var problems: [String] = []
    let others = latest.filter { $0.source.family == source.family && $0.advertisement.vrid == advertisement.vrid }
    for (other, theirs, received) in others.sorted(by: { $0.source < $1.source }) {
      // After two intervals without an advertisement, or after priority 0, the other router is not Active. RFC 9568 §6.1
      guard theirs.priority != .releasing, time - received < theirs.interval.duration * 2 else { continue }
      if advertisement.priority != .releasing, advertisement.priority <= theirs.priority {
        problems.append("\(other) is also Active, with priority \(theirs.priority.fieldValue)")
      }
      if advertisement.version != theirs.version {
        problems.append(
          "version \(advertisement.version.rawValue), but \(other) sends version \(theirs.version.rawValue)")
      }
      if advertisement.interval != theirs.interval {
        problems.append("every \(advertisement.interval), but \(other) every \(theirs.interval)")
      }
      if Set(advertisement.addresses) != Set(theirs.addresses) {
        problems.append("the addresses differ from those of \(other): \(theirs.addresses.words)")
      }
    }
    return problems
  }

  /// Differences from the cluster file.
  private func mismatches(of advertisement: Advertisement, in packet: ObservedPacket) -> [String] {
    guard let configuration else { return [] }
    guard let router = configuration.virtualRouter(advertisedAs: advertisement.vrid, from: packet.source) else {
      return ["VRID \(advertisement.vrid.rawValue) is not in the file"]
    }
    guard
      let sender = configuration.nodes.first(where: { $0.addresses.contains(packet.source) })
        ?? (router.transport == .multicast && packet.source.isLinkLocal ? configuration.nodes.first : nil)
    else { return ["\(packet.source) is not a node in the file, but uses VRID \(advertisement.vrid.rawValue)"] }
    var problems: [String] = []
    if advertisement.version != router.version {
      problems.append("version \(advertisement.version.rawValue), but the file has \(router.version.rawValue)")
    }
    guard let mine = configuration.virtualRouters(for: sender.name).first(where: { $0.vrid == router.vrid })
    else { return problems + ["\(sender.name) is not a member of \(router.name) in the file"] }
    for mismatch in mine.mismatches(with: advertisement) {
      switch mismatch {
      case .interval(let theirs): problems.append("every \(theirs), but the file has \(router.interval)")
      case .addresses(let missing, let foreign):
        if !missing.isEmpty { problems.append("without \(missing.words), which the file has") }
        if !foreign.isEmpty { problems.append("with \(foreign.words), which the file does not have") }
      case .anotherCluster, .activeDespiteOwner, .secondOwner: break
      }
    }
    return problems
  }
}

extension Observation {
  /// One line without the time; problems follow an exclamation mark.
  public var words: String {
    var line = "\(packet.source) → \(packet.destination)  "
    if let advertisement {
      line += "v\(advertisement.version.rawValue) VRID \(advertisement.vrid.rawValue)"
      line += " priority \(advertisement.priority.fieldValue)"
      line += " every \(advertisement.interval)  \(advertisement.addresses.words)"
      if let checksum { line += "  \(checksum.rawValue)" }
    } else {
      line += "\(packet.payload.count) bytes"
      if packet.payload.count >= 4 {
        line += " starting with v\(packet.payload[0] >> 4) VRID \(packet.payload[1]) priority \(packet.payload[2])"
      }
    }
    return problems.isEmpty ? line : line + "  ! " + problems.joined(separator: "; ")
  }
}

extension [IPAddress] {
  var words: String { map(\.description).joined(separator: " ") }
}
