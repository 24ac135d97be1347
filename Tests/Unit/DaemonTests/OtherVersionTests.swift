import HostTools
import NetworkTypes
import RouterTypes
import Status
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import Daemon

/// What neighboring versions of vipd exchange on one host: the state file, and the messages to and from helpers. The
/// texts here are valid in version 0.9, and must never be changed to make a test pass.
@Suite("Other versions on this host", .usesRealTime)
struct OtherVersionTests {
  private func read(_ text: String) -> (state: SavedState, losses: [String]) { SavedState.read(Array(text.utf8)[...]) }

  @Test("An outage survey keeps its first name in the messages")
  func outageSurvey() throws {
    let survey = OutageSurvey(openNodes: [])
    let messages: [any Encodable] = [
      Job.outageSurvey(digest: ""), Job.Result.outageSurvey(survey),
      Job.Result.attempt(.answered, outageSurvey: survey, failedAddresses: nil),
    ]
    for message in messages { #expect(try JSON.document(message).contains(#""cross_check""#)) }
  }

  @Test("A helper reports a failed script also while another hook is being retried")
  func scriptBesideRetriedHook() {
    let progress = HookProgress(failure: "retried", warning: "once")
    #expect(Job.Result(progress).hookProgress == progress)
  }

  @Test("A state file with unknown properties, or without newer ones, loses nothing")
  func stateFile() {
    let (state, losses) = read(
      #"{"node":"web1","new":[1],"drain":{"isForced":true,"new":1},"members":{"isComplete":true,"chosen":[12],"new":{}}}"#
    )
    #expect(losses == [])
    #expect(state.drain?.isForced == true)
    #expect(state.members?.isComplete == true && state.members?.pinned?.map(\.rawValue) == [12])
  }

  @Test("The state file says which peers run vipd, and which do not")
  func peers() {
    let members = read(#"{"members":{"vipds":["10.0.0.2"],"others":["10.0.0.3"]}}"#).state.members
    #expect(members?.vipds.map(\.description) == ["10.0.0.2"])
    #expect(members?.others.map(\.description) == ["10.0.0.3"])
  }

  @Test("A part of the state file that cannot be read is reported, and the others stay")
  func damagedStateFile() {
    let (state, losses) = read(#"{"node":"web1","drain":"soon","members":{"isComplete":true,"chosen":7}}"#)
    #expect(losses == ["a drain, which has now ended", "a `vipctl move` to this node"])
    #expect(state.members?.isComplete == true)
    #expect(read(#"{"node":"we"#).losses.map { $0.hasPrefix("the file") } == [true])
  }

  @Test(
    "Jobs are understood, also with unknown properties",
    arguments: [
      #"{"tracker":{"digest":"a1","new":1}}"#, #"{"mesh":{"new":1}}"#,
      #"{"follow":{"_0":{"virtualRouter":"r","digest":"a1","node":"n1","role":"active","from":"backup","priority":1,"reason":"","#
        + #""isLeaving":false,"isDone":false,"controlSocket":"/s","new":1}}}"#,
    ])
  func jobs(_ text: String) {
    #expect(throws: Never.self) { try JSON.decode(Job.self, from: text.utf8) }
  }

  @Test(
    "Results are understood, also with unknown properties",
    arguments: [
      #"{"scriptFailed":{"_0":"why"}}"#,
      #"{"followed":{}}"#, #"{"failed":{"_0":"why","new":1}}"#, #"{"mesh":{}}"#, #"{"attempt":{"_0":{"answered":{}}}}"#,
      #"{"tracker":{"_0":{"name":"t","kind":"tcp","isUp":true,"detail":"","isStopping":false,"successes":1,"failures":0,"#
        + #""checks":1,"timeouts":0,"new":1}}}"#,
    ])
  func results(_ text: String) {
    #expect(throws: Never.self) { try JSON.decode(Job.Result.self, from: text.utf8) }
  }

  @Test("A helper refuses a job that it does not know, and goes on with the next one")
  func unknownJob() throws {
    let channel = JobChannel<[String: [String: Int]], Job.Result>(
      Harness.startHelper(.checks, ClusterSource(file: "/nonexistent")))
    var failures: [String] = []
    for job in ["new", "mesh"] { channel.send(JobMessage(id: job, serial: 1, content: [job: [:]])) }
    while failures.count < 2 {
      switch channel.receive(until: .now() + .seconds(30)) {
      case .message(let message): if case .failed(let text)? = message.content { failures.append(text) }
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
