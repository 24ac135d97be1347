import CLinux
import Glibc
import HostTools
import NetworkTypes
import TestTraits
import Testing

@testable import Daemon

/// The order of the messages to a helper.
@Suite(.usesRealTime) struct JobChannelTests {
  @Test("A message replaces the waiting one of the same job")
  func replacement() {
    var ends: [CInt] = [0, 0]
    socketpair(AF_UNIX, CInt(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends)
    let (sender, receiver) = (JobChannel<Int, Int>(ends[0]), JobChannel<Int, Int>(ends[1]))
    sender.send(JobMessage(id: "tracker", serial: 1, content: 1))
    sender.send(JobMessage(id: "follow", serial: 2, content: 1))
    sender.send(JobMessage(id: "tracker", serial: 3, content: 1))
    // This sends what waits.
    _ = sender.receive(until: .now())
    var serials: [Int] = []
    while receiver.hasInput, case .message(let message) = receiver.receive(until: .now() + .seconds(30)) {
      serials.append(message.serial)
    }
    #expect(serials == [2, 3])
  }
}
