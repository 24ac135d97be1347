import HostTools
import NetworkTypes
import TestTraits
import Testing

@testable import Daemon

/// During an upgrade or a downgrade, a helper may get its jobs from another version of vipd.
@Suite("Other versions on this host", .usesRealTime)
struct OtherVersionTests {
  @Test("A helper refuses a job that it does not know, and goes on with the next one")
  func unknownJob() throws {
    let channel = JobChannel<[String: [String: Int]], Job.Result>(
      Harness.startHelper(.checks, ClusterSource(file: "/nonexistent")))
    var failures: [String] = []
    for job in ["new", "mesh"] { channel.send(JobMessage(id: job, serial: 1, content: [job: [:]])) }
    while failures.count < 2 {
      switch channel.receive(until: .now() + .seconds(30)) {
      case .message(let message): if case .failed(let text, _)? = message.content { failures.append(text) }
      case .heartbeat: continue
      case .unknown, .timeout, .closed: throw CancellationError()
      }
    }
    #expect(
      failures == [
        "vipd-checks: it is a different version, and does not support this job (restart vipd)",
        "vipd-checks: it does not query Docker",
      ])
  }
}
