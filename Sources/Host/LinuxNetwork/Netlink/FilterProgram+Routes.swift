import CLibnl
import CLinux

extension FilterProgram {
  /// For rtnetlink's notifications: drops those about vipd's own routes, and about routes that are more specific than a
  /// VPN's two halves. A routing daemon can change thousands of them in a second.
  static var withoutSpecificRoutes: FilterProgram {
    let typeOffset: UInt32 = 4
    let prefixLengthOffset: UInt32 = UInt32(MemoryLayout<nlmsghdr>.size) + 1
    let protocolOffset: UInt32 = UInt32(MemoryLayout<nlmsghdr>.size) + 5
    var program = FilterProgram(instructions: [])
    // The message has the host's byte order, and the machine loads in the network's.
    program.append(BPF_LD | BPF_H | BPF_ABS, typeOffset)
    program.append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(UInt16(RTM_NEWROUTE).bigEndian), ifTrue: 2)
    program.append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(UInt16(RTM_DELROUTE).bigEndian), ifTrue: 1)
    program.append(.pass)
    program.append(BPF_LD | BPF_B | BPF_ABS, protocolOffset)
    program.append(.drop, ifOneOf: [UInt32(RouteRequest.routeProtocol)])
    program.append(BPF_LD | BPF_B | BPF_ABS, prefixLengthOffset)
    program.append(.pass, ifOneOf: [0, 1])
    program.append(.drop)
    return program
  }
}
