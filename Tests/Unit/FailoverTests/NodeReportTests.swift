import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

@Suite("What a node logs and reports")
struct NodeReportTests {
  @Test("A holder that nobody replaced during its stall records the stall, and no takeover")
  func stallWithoutSuccessor() throws {
    var node = TestNode.started([configuration(isLeased: true)])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    _ = node.handle(.refresh, at: at(.seconds(4)))
    var directives = node.pass(.deadline, at: at(.seconds(13)))
    directives += node.handle(.deadline, at: at(.seconds(20)))
    try #require(transitions(directives) == ["12 active → backup", "12 backup → active"])

    var moves: [Move] = []
    for case .daemon(.moved(let move)) in directives { moves.append(move) }
    let cause = "\(we) had been stalled for 9 s"
    let address = node.node.configurations[0].addresses[0].ip
    #expect(
      moves == [Move(virtualRouter: "ingress", from: we, to: we, cause: cause, silence: .seconds(9), address: address)])
  }

  @Test("A failure that the kernel reports twice is logged once")
  func repeatedKernelFailure() {
    var node = TestNode.started([configuration()])
    var report = KernelReport(number: 0)
    report.failures = [HostNetworkFailure(subject: "eth0", operation: "remove 10.0.0.39", cause: "busy", code: 16)]
    var log: [String] = []
    for _ in 1...2 {
      for case .daemon(.log(let message)) in node.handle(.confirmed(report), at: at(.zero)) { log.append(message.text) }
    }
    #expect(log == ["eth0: cannot remove 10.0.0.39: busy"])
  }

  @Test("A holder is not Active for a VRID that it does not have")
  func roleInUnknownRouter() {
    let routers = TestNode.started([configuration(priority: 255)]).node.routers
    #expect(routers.isActive(vrid(12)))
    #expect(!routers.isActive(vrid(13)))
  }
}
