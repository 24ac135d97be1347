// Reloads of the cluster file in a running driver.

import ControlAPI
import Failover
import Glibc
import NetworkTypes
import Status
import TestTraits
import Testing
import VRRP

@testable import Daemon

@Suite(.usesRealTime) struct ReloadTests {
  private func activeBench() async throws -> Bench {
    let bench = try Bench()
    try await bench.becomesActive()
    return bench
  }

  @Test("An unchanged file has no effect")
  func unchanged() async throws {
    let bench = try await activeBench()
    #expect(await bench.agent.reloadResult() == .success("no virtual router changed"))
    #expect(await bench.agent.status().virtualRouters.first?.transitions == 2)
    #expect(!bench.host.calls.contains(.removed(["10.0.0.9/24"])))
    await bench.end()
  }

  @Test("Another program is reported as a change")
  func program() async throws {
    let bench = try Bench(Bench.clusterFile(keys: ["notify: [/bin/true, old]"]))
    try await bench.becomesActive()
    bench.rewriteFile(Bench.clusterFile(keys: ["notify: [/bin/true, new]"]))
    #expect(await bench.agent.reloadResult() == .success("ingress changed"))
    try await bench.endAndWait()
  }

  @Test("An invalid file is rejected with the position of the error, and the current configuration stays")
  func broken() async throws {
    let bench = try await activeBench()
    bench.rewriteFile(Bench.clusterFile().replacing("interval:", with: "intervall:"))
    let result = await bench.agent.reloadResult()
    guard case .failure(let failure) = result else {
      Issue.record("an invalid file was accepted")
      return
    }
    #expect(failure.error.contains("\(bench.file):10:"))
    #expect(failure.error.contains("interval"))
    let status = await bench.agent.status()
    #expect(status.virtualRouters.first?.state == .active)
    #expect(status.configuration?.rejected?.replacing(/[“”]/, with: "") == failure.error)
    #expect(status.virtualRouters.first?.transitions == 2)
    await bench.end()
  }

  @Test("Addresses are added and removed without a transition")
  func addresses() async throws {
    let bench = try await activeBench()
    bench.host.clearCalls()
    bench.rewriteFile(Bench.clusterFile(addresses: "[10.0.0.9/24, 10.0.0.10/24]"))
    #expect(await bench.agent.reloadResult() == .success("ingress changed"))
    try await eventually("installed on its thread") { bench.host.calls.contains(.installed(["10.0.0.10/24"])) }
    bench.rewriteFile(Bench.clusterFile(addresses: "[10.0.0.10/24]"))
    #expect(await bench.agent.reloadResult() == .success("ingress changed"))
    try await eventually("removed on its thread") { bench.host.calls.contains(.removed(["10.0.0.9/24"])) }
    #expect(await bench.agent.status().virtualRouters.first?.transitions == 2)
    await bench.end()
  }

  @Test("Virtual routers are added and removed; a removed one sends priority 0")
  func virtualRouters() async throws {
    let bench = try await activeBench()
    let second = """
        - name: second
          vrid: 13
          addresses: [10.0.0.19/24]
          interval: 100ms
      """
    bench.rewriteFile(Bench.clusterFile(more: second))
    #expect(await bench.agent.reloadResult() == .success("second added"))
    try await eventually("second is Active") { await bench.agent.status().virtualRouters.last?.state == .active }
    #expect(bench.host.filter?.vrids == [12, 13])
    bench.host.clearCalls()
    bench.rewriteFile(Bench.clusterFile())
    #expect(await bench.agent.reloadResult() == .success("second removed"))
    try await eventually("gone") { await bench.agent.status().virtualRouters.map(\.name) == ["ingress"] }
    try await eventually("removed") { bench.host.calls.contains(.removed(["10.0.0.19/24"])) }
    let beforeRemoval = bench.host.calls.prefix { $0 != .removed(["10.0.0.19/24"]) }
    #expect(beforeRemoval.contains(.sent(.releasing, to: IPAddress("10.0.0.2")!)))
    try await eventually("the filter no longer accepts its advertisements") { bench.host.filter?.vrids == [12] }
    #expect(await bench.agent.status().virtualRouters.first?.transitions == 2)
    await bench.end()
  }

  @Test("A new tracker is checked before it counts")
  func newTracker() async throws {
    let bench = try await activeBench()
    bench.host.clearCalls()
    let tracked = Bench.clusterFile(
      more: "    track: [fine]\ntrackers:\n  fine: {script: [/bin/true], interval: 30s, timeout: 30s, weight: -150}")
    bench.rewriteFile(tracked)
    #expect(await bench.agent.reloadResult() == .success("ingress changed; tracker fine passes"))
    let status = await bench.agent.status()
    #expect(status.trackers.first?.up == true)
    #expect(status.virtualRouters.first?.effectivePriority == 200)
    let advertised = bench.host.calls.contains(.sent(AdvertisedPriority(fieldValue: 50), to: IPAddress("10.0.0.2")!))
    #expect(!advertised, "the new tracker lowered the priority before its first check")
    bench.rewriteFile(tracked.replacing("interval: 30s", with: "interval: 40s"))
    #expect(await bench.agent.reloadResult() == .success("tracker fine changed; tracker fine passes"))
    let edits = [
      ("/missing", "now fails: "), ("/missing-too", "still fails: "), ("/missing-too, weight: 0", "now fails: "),
      ("/etc/passwd", "passes"),
    ]
    for (path, result) in edits {
      bench.rewriteFile(Bench.clusterFile(keys: ["track: [fine]"], more: "trackers: {fine: {file: \(path)}}"))
      #expect(try await bench.agent.reloadResult().get().contains("; tracker fine \(result)"))
    }
    await bench.end()
  }

  @Test("If the host changes during the first check of a new tracker, and the file is rejected, the tracker ends")
  func rejectedAfterCheck() async throws {
    let eth1 = NetworkInterface(index: 3, name: "eth1", hardwareAddress: nil, isUp: true, addresses: [])
    let bench = try Bench(interfaces: [Bench.eth0, eth1])
    try await bench.becomesActive()
    let go = bench.file + "-go"
    defer { unlink(go) }
    let script = "until [ -e \(go) ]; do sleep 0.01; done"
    bench.rewriteFile(
      Bench.clusterFile(
        addresses: "[{address: 10.0.0.9/24, interface: eth1}]",
        more: "    track: [slow]\ntrackers:\n"
          + "  slow: {script: \"\(script)\", shell: true, interval: 30s, timeout: 30s}"))
    async let answer = bench.agent.reloadResult()
    try await eventually("the check runs") { await bench.agent.isCheckingNewTrackers }
    bench.host.change { $0.removeLast() }
    try await eventually("the node knows that eth1 is gone") { await bench.agent.interfaceCount == 1 }
    close(open(go, O_CREAT | O_WRONLY, 0o600))
    guard case .failure(let failure) = await answer else {
      Issue.record("accepted")
      return
    }
    #expect(failure.error.contains("there is no interface eth1"))
    #expect(await !bench.agent.isCheckingNewTrackers)
    await bench.end()
  }

  @Test("If the file no longer has this node, it leaves every virtual router, and keeps its peers until then")
  func withoutThisNode() async throws {
    let bench = try await activeBench()
    let file = Bench.clusterFile()
    let line = try #require(file.split(separator: "\n").first { $0.contains("name: n1") })
    bench.rewriteFile(file.replacing(line + "\n", with: ""))
    let answer = try await bench.agent.reloadResult().get()
    #expect(answer.contains("ingress removed; ") && answer.contains("does not name n1"))
    bench.hear(from: "10.0.0.2", priority: AdvertisedPriority(fieldValue: 150))
    try await eventually("it has left") { await bench.agent.status().virtualRouters.isEmpty }
    try await eventually("removed on its thread") { bench.host.calls.contains(.removed(["10.0.0.9/24"])) }
    #expect(await bench.agent.status().health.isHealthy == false)
    bench.rewriteFile(file)
    #expect(await bench.agent.reloadResult() == .success("ingress added"))
    try await eventually("Active again") { await bench.agent.status().virtualRouters.first?.state == .active }
    await bench.end()
  }

  @Test("A file with another name for this node is rejected")
  func renamedNode() async throws {
    let bench = try await activeBench()
    bench.rewriteFile(Bench.clusterFile().replacing("name: n1", with: "name: n4"))
    guard case .failure(let failure) = await bench.agent.reloadResult() else {
      Issue.record("accepted")
      return
    }
    #expect(failure.error.contains("this node, n1, is now called n4 (restart vipd)"))
    await bench.end()
  }

  @Test("A file is rejected if a healthy node would lose its address because an interface does not exist")
  func misspeltInterface() async throws {
    let bench = try await activeBench()
    bench.rewriteFile(Bench.clusterFile(addresses: "[{address: 10.0.0.9/24, interface: eht1}]"))
    guard case .failure(let failure) = await bench.agent.reloadResult() else {
      Issue.record("accepted")
      return
    }
    #expect(failure.error == "\(bench.file): ingress would stop on this node: there is no interface eht1")
    #expect(await bench.agent.status().virtualRouters.first?.state == .active)
    await bench.end()
  }

  @Test("A changed password does not move the address, and the response names the nodes that discard packets")
  func password() async throws {
    func file(_ password: String) -> String {
      Bench.clusterFile(interval: "1s", keys: ["version: 2", "password: \(password)"])
    }
    let bench = try Bench(file("alpha"))
    try await bench.becomesActive()
    bench.host.clearCalls()
    bench.rewriteFile(file("beta"))
    guard case .success(let message) = await bench.agent.reloadResult() else {
      Issue.record("rejected")
      return
    }
    #expect(
      message
        == "ingress changed; if another node still has the old password of ingress, reload it too: until then, both "
        + "discard each other's packets")
    #expect(await bench.agent.status().virtualRouters.first?.transitions == 2, "startup and takeover")
    #expect(!bench.host.calls.contains { if case .removed = $0 { true } else { false } })
    await bench.end()
  }

  @Test("Changing to multicast and back: the node joins or leaves the group, and stays the holder")
  func transport() async throws {
    let bench = try await activeBench()
    let transitions = await bench.agent.node.routers[0].transitionCount
    bench.host.clearCalls()
    bench.rewriteFile(Bench.clusterFile(keys: ["transport: multicast"]))
    _ = await bench.agent.reloadResult()
    let group = IPFamily.ipv4.vrrpGroup
    try await eventually("advertises to the group") { bench.host.checksumForms[group] != nil }
    #expect(bench.host.memberships == [GroupMembership(group: group, interfaceIndex: 2)])
    #expect(bench.host.filter?.groups.map(\.vrids) == [[12], []] && bench.host.filter?.vrids == [])

    bench.host.clearCalls()
    bench.rewriteFile(Bench.clusterFile())
    _ = await bench.agent.reloadResult()
    try await eventually("advertises to its peers") { bench.host.checksumForms[IPAddress("10.0.0.3")!] != nil }
    #expect(bench.host.memberships.isEmpty)
    #expect(await bench.agent.node.routers[0].transitionCount == transitions)
    await bench.end()
  }
}

extension RunningNode {
  fileprivate func reloadResult() async -> Result<String, ControlFailure> {
    do {
      return .success(try await execute(.reload))
    } catch {
      return .failure(error)
    }
  }

  fileprivate var isCheckingNewTrackers: Bool { !trackers.candidates.isEmpty }
  fileprivate var interfaceCount: Int { node.host.interfaces.count }
}
