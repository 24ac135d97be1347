import ControlAPI
import Failover
import Glibc
import NetworkTypes
import Status
import TestTraits
import Testing
import VRRP

@testable import Daemon

/// Reloads of the cluster file in a running driver.
@Suite(.usesRealTime) struct ReloadTests {
  private func activeHarness() async throws -> Harness {
    let harness = try Harness()
    try await harness.becomesActive()
    return harness
  }

  @Test("An unchanged file has no effect")
  func unchanged() async throws {
    let harness = try await activeHarness()
    #expect(await harness.runningNode.reloadResult() == .success("no virtual router changed"))
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 2)
    #expect(!harness.host.calls.contains(.removed(["10.0.0.9/24"])))
    await harness.end()
  }

  @Test("Another program is reported as a change")
  func program() async throws {
    let harness = try Harness(Harness.clusterFile(keys: ["notify: [/bin/true, old]"]))
    try await harness.becomesActive()
    harness.rewriteFile(Harness.clusterFile(keys: ["notify: [/bin/true, new]"]))
    #expect(await harness.runningNode.reloadResult() == .success("ingress changed"))
    try await harness.endAndWait()
  }

  @Test("Another name of the cluster is reported as a change")
  func clusterName() async throws {
    let harness = try await activeHarness()
    harness.rewriteFile(Harness.clusterFile().replacing("bench", with: "bnech"))
    #expect(try await harness.runningNode.reloadResult().get().hasSuffix("renamed the cluster bench to bnech"))
    await harness.end()
  }

  @Test("An invalid file is rejected with the position of the error, and the current configuration stays")
  func broken() async throws {
    let harness = try await activeHarness()
    harness.rewriteFile(Harness.clusterFile().replacing("interval:", with: "intervall:"))
    let result = await harness.runningNode.reloadResult()
    guard case .failure(let failure) = result else {
      Issue.record("an invalid file was accepted")
      return
    }
    #expect(failure.error.contains("\(harness.file):10:"))
    #expect(failure.error.contains("interval"))
    let status = await harness.runningNode.status()
    #expect(status.virtualRouters.first?.state == .active)
    #expect(status.configuration.rejected?.replacing(/[“”]/, with: "") == failure.error)
    #expect(status.virtualRouters.first?.transitions == 2)
    await harness.end()
  }

  @Test("Addresses are added and removed without a transition")
  func addresses() async throws {
    let harness = try await activeHarness()
    harness.host.clearCalls()
    harness.rewriteFile(Harness.clusterFile(addresses: "[10.0.0.9/24, 10.0.0.10/24]"))
    #expect(await harness.runningNode.reloadResult() == .success("ingress changed; added 10.0.0.10/24"))
    try await eventually("installed on its thread") { harness.host.calls.contains(.installed(["10.0.0.10/24"])) }
    harness.rewriteFile(Harness.clusterFile(addresses: "[10.0.0.10/24]"))
    #expect(
      await harness.runningNode.reloadResult()
        == .success("ingress changed; removed 10.0.0.9/24; 10.0.0.9 will stop answering"))
    try await eventually("removed on its thread") { harness.host.calls.contains(.removed(["10.0.0.9/24"])) }
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 2)
    await harness.end()
  }

  @Test("Virtual routers are added and removed; a removed one sends priority 0")
  func virtualRouters() async throws {
    let harness = try await activeHarness()
    let second = """
        - name: second
          vrid: 13
          addresses: [10.0.0.19/24]
          interval: 100ms
      """
    harness.rewriteFile(Harness.clusterFile(more: second))
    #expect(await harness.runningNode.reloadResult() == .success("second added; added 10.0.0.19/24"))
    try await eventually("second is Active") {
      await harness.runningNode.status().virtualRouters.last?.state == .active
    }
    #expect(harness.host.filter?.vrids == [12, 13])
    harness.host.clearCalls()
    harness.rewriteFile(Harness.clusterFile())
    #expect(
      await harness.runningNode.reloadResult()
        == .success("second removed; removed 10.0.0.19/24; 10.0.0.19 will stop answering"))
    try await eventually("gone") { await harness.runningNode.status().virtualRouters.map(\.name) == ["ingress"] }
    try await eventually("removed") { harness.host.calls.contains(.removed(["10.0.0.19/24"])) }
    let beforeRemoval = harness.host.calls.prefix { $0 != .removed(["10.0.0.19/24"]) }
    #expect(beforeRemoval.contains(.sent(.releasing, to: IPAddress("10.0.0.2")!)))
    try await eventually("the filter no longer accepts its advertisements") { harness.host.filter?.vrids == [12] }
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 2)
    await harness.end()
  }

  @Test("A new tracker is checked before it counts")
  func newTracker() async throws {
    let harness = try await activeHarness()
    harness.host.clearCalls()
    let tracked = Harness.clusterFile(
      more: "    track: [fine]\ntrackers:\n  fine: {script: [/bin/true], interval: 30s, timeout: 30s, weight: -150}")
    harness.rewriteFile(tracked)
    #expect(await harness.runningNode.reloadResult() == .success("ingress changed; tracker fine passes"))
    let status = await harness.runningNode.status()
    #expect(status.trackers.first?.up == true)
    #expect(status.virtualRouters.first?.effectivePriority == 200)
    let advertised = harness.host.calls.contains(.sent(AdvertisedPriority(fieldValue: 50), to: IPAddress("10.0.0.2")!))
    #expect(!advertised, "the new tracker lowered the priority before its first check")
    harness.rewriteFile(tracked.replacing("interval: 30s", with: "interval: 40s"))
    #expect(await harness.runningNode.reloadResult() == .success("tracker fine changed; tracker fine passes"))
    let edits = [
      ("fine", "/missing", "now fails: "), ("fine", "/missing-too", "still fails: "),
      ("renamed", "/missing-too", "still fails: "), ("renamed", "/missing-too, weight: 0", "now fails: "),
      ("fine", "/etc/passwd", "passes"),
    ]
    for (name, path, result) in edits {
      harness.rewriteFile(Harness.clusterFile(keys: ["track: [\(name)]"], more: "trackers: {\(name): {file: \(path)}}"))
      let isWorse = result == "now fails: "
      if isWorse { await #expect(throws: ControlFailure.self) { try await harness.runningNode.reloadResult().get() } }
      let answer = try await harness.runningNode.execute(.reload(ReloadRequest(isForced: isWorse)))
      #expect(answer.message.contains("; tracker \(name) \(result)"))
    }
    await harness.end()
  }

  @Test("If the host changes during the first check of a new tracker, and the file is rejected, the tracker ends")
  func rejectedAfterCheck() async throws {
    let eth1 = NetworkInterface(index: 3, name: "eth1", hardwareAddress: nil, isUp: true, addresses: [])
    let harness = try Harness(interfaces: [Harness.eth0, eth1])
    try await harness.becomesActive()
    let go = harness.file + "-go"
    defer { unlink(go) }
    let script = "until [ -e \(go) ]; do sleep 0.01; done"
    harness.rewriteFile(
      Harness.clusterFile(
        addresses: "[{address: 10.0.0.9/24, interface: eth1}]",
        more: "    track: [slow]\ntrackers:\n"
          + "  slow: {script: \"\(script)\", shell: true, interval: 30s, timeout: 30s}"))
    async let answer = harness.runningNode.reloadResult()
    try await eventually("the check runs") { await harness.runningNode.isCheckingNewTrackers }
    harness.host.change { $0.removeLast() }
    try await eventually("the node knows that eth1 is gone") { await harness.runningNode.interfaceCount == 1 }
    close(open(go, O_CREAT | O_WRONLY, 0o600))
    guard case .failure(let failure) = await answer else {
      Issue.record("accepted")
      return
    }
    #expect(failure.error.contains("there is no interface eth1"))
    #expect(await !harness.runningNode.isCheckingNewTrackers)
    await harness.end()
  }

  @Test("If the file no longer has this node, it leaves every virtual router, and keeps its peers until then")
  func withoutThisNode() async throws {
    let harness = try await activeHarness()
    let file = Harness.clusterFile()
    let line = try #require(file.split(separator: "\n").first { $0.contains("name: n1") })
    harness.rewriteFile(file.replacing(line + "\n", with: ""))
    let refusal = await #expect(throws: ControlFailure.self) { try await harness.runningNode.reloadResult().get() }
    #expect(refusal?.error.contains("no other node can take over") == true)
    let answer = try await harness.runningNode.execute(.reload(ReloadRequest(isForced: true))).message
    #expect(answer.contains("ingress removed; ") && answer.contains("does not name n1"))
    harness.hear(from: "10.0.0.2", priority: AdvertisedPriority(fieldValue: 150))
    try await eventually("it has left") { await harness.runningNode.status().virtualRouters.isEmpty }
    try await eventually("removed on its thread") { harness.host.calls.contains(.removed(["10.0.0.9/24"])) }
    #expect(await harness.runningNode.status().health.isHealthy == false)
    harness.rewriteFile(file)
    #expect(await harness.runningNode.reloadResult() == .success("ingress added; added the node n1"))
    try await eventually("Active again") { await harness.runningNode.status().virtualRouters.first?.state == .active }
    await harness.end()
  }

  @Test("Without a root helper, a file is rejected if this node would need one")
  func firstRootJob() async throws {
    let harness = try Harness(adjust: { $0.allowsRoot = false })
    try await harness.becomesActive()
    let rejected = [
      Harness.clusterFile(keys: ["track: [a]"], more: "trackers: {a: {script: [/bin/true], root: true}}"),
      Harness.clusterFile(keys: ["notify: {run: [/bin/true], user: daemon}"]),
      Harness.clusterFile(more: "alerts: [{run: [/bin/true], root: true}]"),
    ]
    for file in rejected {
      harness.rewriteFile(file)
      let failure = await #expect(throws: ControlFailure.self) {
        try await harness.runningNode.execute(.reload(ReloadRequest()))
      }
      #expect(failure?.error.contains("restart vipd as root") == true)
    }
    harness.rewriteFile(
      Harness.clusterFile(
        keys: ["track: [a]", "notify: {run: [/bin/true], root: true, nodes: [n2]}"],
        more: "trackers: {a: {script: [/bin/true], root: true, nodes: [n2]}}"))
    _ = try await harness.runningNode.execute(.reload(ReloadRequest()))
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 2)
    await harness.end()
  }

  @Test("A file with another name for this node is rejected")
  func renamedNode() async throws {
    let harness = try await activeHarness()
    harness.rewriteFile(Harness.clusterFile().replacing("name: n1", with: "name: n4"))
    guard case .failure(let failure) = await harness.runningNode.reloadResult() else {
      Issue.record("accepted")
      return
    }
    #expect(failure.error.contains("this node, n1, is now called n4 (restart vipd; if the node is the holder"))
    await harness.end()
  }

  @Test("A file is rejected if a healthy node would lose its address because an interface does not exist")
  func misspeltInterface() async throws {
    let harness = try await activeHarness()
    harness.rewriteFile(Harness.clusterFile(addresses: "[{address: 10.0.0.9/24, interface: eht1}]"))
    guard case .failure(let failure) = await harness.runningNode.reloadResult() else {
      Issue.record("accepted")
      return
    }
    #expect(failure.error == "\(harness.file): ingress would stop on this node: there is no interface eht1")
    #expect(await harness.runningNode.status().virtualRouters.first?.state == .active)
    await harness.end()
  }

  @Test("A changed password does not move the address, and the response names the nodes that discard packets")
  func password() async throws {
    func file(_ password: String) -> String {
      Harness.clusterFile(interval: "1s", keys: ["version: 2", "password: \(password)"])
    }
    let harness = try Harness(file("alpha"))
    try await harness.becomesActive()
    harness.host.clearCalls()
    harness.rewriteFile(file("beta"))
    guard case .success(let message) = await harness.runningNode.reloadResult() else {
      Issue.record("rejected")
      return
    }
    #expect(
      message
        == "ingress changed; if another node still has the old password of ingress, reload it too: until then, both "
        + "discard each other's packets")
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 2, "startup and takeover")
    #expect(!harness.host.calls.contains { if case .removed = $0 { true } else { false } })
    await harness.end()
  }

  @Test("Changing to multicast and back: the node joins or leaves the group, and stays the holder")
  func transport() async throws {
    let harness = try await activeHarness()
    let transitions = await harness.runningNode.node.routers[0].transitionCount
    harness.host.clearCalls()
    harness.rewriteFile(Harness.clusterFile(keys: ["transport: multicast"]))
    _ = await harness.runningNode.reloadResult()
    let group = IPFamily.ipv4.vrrpGroup
    try await eventually("advertises to the group") { harness.host.checksumForms[group] != nil }
    #expect(harness.host.memberships == [GroupMembership(group: group, interfaceIndex: 2)])
    #expect(harness.host.filter?.groups.map(\.vrids) == [[12], []] && harness.host.filter?.vrids == [])

    harness.host.clearCalls()
    harness.rewriteFile(Harness.clusterFile())
    _ = await harness.runningNode.reloadResult()
    try await eventually("advertises to its peers") { harness.host.checksumForms[IPAddress("10.0.0.3")!] != nil }
    #expect(harness.host.memberships.isEmpty)
    #expect(await harness.runningNode.node.routers[0].transitionCount == transitions)
    await harness.end()
  }
}

extension RunningNode {
  fileprivate func reloadResult() async -> Result<String, ControlFailure> {
    do {
      return .success(try await execute(.reload(ReloadRequest())).message)
    } catch {
      return .failure(error)
    }
  }

  fileprivate var isCheckingNewTrackers: Bool { !trackers.candidates.isEmpty }
  fileprivate var interfaceCount: Int { node.host.interfaces.count }
}
