// Signs reports to members, and checks theirs. Reports name the time by the clock of the sender's hellos. So old ones are recognized,
// even after the sender has started again.

import NetworkTypes
import VRRP

extension Member {
  /// How its reports start.
  package var reportMarks: [UInt32] { acceptedSecrets.map(\.reportMark) }

  /// - Parameter last: the time that its last report named; nil if there was none.
  /// - Returns: Nil unless it has sent this report, after the last one and at most 3 s before its last hello.
  package func openReport(_ bytes: [UInt8], after last: UInt64?) -> (text: ArraySlice<UInt8>, time: UInt64)? {
    guard let report = acceptedSecrets.compactMap({ $0.openReport(bytes) }).first,
      let age = MemberClock.microseconds(from: clock.latest, to: report.time),
      age >= -3_000_000, last.flatMap({ MemberClock.microseconds(from: $0, to: report.time) }) ?? 1 > 0
    else { return nil }
    return report
  }
}

extension MemberClock {
  /// Nil if the member has started again in between, because its clock then has another start.
  static func microseconds(from earlier: UInt64, to later: UInt64) -> Int64? {
    let distance = Int64(bitPattern: later &- earlier)
    return abs(Double(distance)) < 1e12 ? distance : nil
  }
}

extension Node {
  /// The members that the cluster file names.
  package var namedMembers: [Member] { members.filter(\.isNamed) }

  /// The index of the interface whose address reports are sent from; nil unless it is in a VRF.
  package var vrfInterfaceOfReports: Int? {
    guard let own = members.first(where: \.isNamed)?.ownAddress else { return nil }
    return interfaces.first { interface in interface.isInVRF && interface.holds(own) }?.index
  }

  /// The name of a sender of advertisements. Over IPv6 multicast, only its hellos tell it.
  package func name(of sender: IPAddress, in configuration: VirtualRouterConfiguration) -> String? {
    configuration.peer(at: sender)?.node ?? members.first { $0.isNamed && $0.linkLocal == sender }?.node
  }

  package func helloTime(at now: Instant) -> UInt64 { helloClock.time(at: now) }
}
