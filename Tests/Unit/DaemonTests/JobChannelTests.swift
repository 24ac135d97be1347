import CLinux
import Configuration
import Glibc
import HostTools
import NetworkTypes
import Repository
import TestTraits
import Testing

@testable import Daemon

/// The messages between vipd and a helper.
@Suite(.usesRealTime) struct JobChannelTests {
  @Test("A message replaces the waiting one of the same job")
  func replacement() {
    let ends = socketPair()
    let (sender, receiver) = (JobChannel<Int, Int>(ends[0]), JobChannel<Int, Int>(ends[1]))
    sender.send(JobMessage(id: "tracker", serial: 1, content: 1))
    sender.send(JobMessage(id: "follow", serial: 2, content: 1))
    sender.send(JobMessage(id: "tracker", serial: 3, content: 1))
    #expect(transfer(from: sender, to: receiver) == [2, 3])
  }

  @Test("Messages that could not be sent follow later, once and in order")
  func failedSend() {
    // Without a peer, each send fails with ENOTCONN.
    let failing = socket(AF_UNIX, CInt(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue), 0)
    let ends = socketPair()
    let (sender, receiver) = (JobChannel<Int, Int>(failing), JobChannel<Int, Int>(ends[1]))
    sender.send(JobMessage(id: "tracker", serial: 1, content: 1))
    sender.send(JobMessage(id: "follow", serial: 2, content: 1))
    #expect(transfer(from: sender, to: receiver) == [])
    dup2(ends[0], failing)
    close(ends[0])
    #expect(transfer(from: sender, to: receiver) == [1, 2])
    #expect(transfer(from: sender, to: receiver) == [])
  }

  @Test("A channel is abandoned when the other side closes it, but not when that side only ends its messages")
  func abandoned() {
    let ends = socketPair()
    let receiver = JobChannel<Int, Int>(ends[1])
    write(ends[0], " ", 1)
    shutdown(ends[0], CInt(SHUT_WR))
    #expect(!receiver.isAbandoned)
    close(ends[0])
    #expect(receiver.isAbandoned)
  }

  /// Sends the waiting messages, and returns the serials of those that arrive.
  private func transfer(from sender: JobChannel<Int, Int>, to receiver: JobChannel<Int, Int>) -> [Int] {
    _ = sender.receive(until: .now())
    var serials: [Int] = []
    while receiver.hasInput, case .message(let message) = receiver.receive(until: .now() + .seconds(30)) {
      serials.append(message.serial)
    }
    return serials
  }

  @Test("Each helper's unit ends the connection when its process has exited", arguments: HelperKind.allCases)
  func endOfUnit(_ kind: HelperKind) throws {
    let unit = try #require(SmallFile.text("\(Repository.root)/Systemd/\(kind.name)@.service"))
    let packet = try #require(unit.firstMatch(of: /\nExecStopPost=.*echo (\w+) >&0/)).output.1 + "\n"
    let ends = socketPair()
    defer { close(ends[1]) }
    write(ends[1], String(packet), packet.utf8.count)
    guard case .closed = HelperLink.Channel(ends[0]).receive(until: .now() + .seconds(30)) else {
      Issue.record("the connection is still in use")
      return
    }
  }
}
