// Which changes of the role end a running script, and which wait for it.

import Configuration
import Testing

@testable import Hooks

struct HookInterruptionTests {
  /// The assignment of the helper that runs the scripts of a virtual router with these keys.
  private func assignment(_ role: ClusterConfiguration.Role, keys: String) throws -> HookAssignment {
    let text = """
      cluster: c
      nodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}, {name: c, address: 10.0.0.3}]
      virtual_routers: [{name: r, vrid: 1, addresses: [10.0.0.9/24], \(keys)}]
      """
    let router = try ClusterFile.parse(text: text, fileName: "f").get().virtualRouters[0]
    let order = HookOrder(
      virtualRouter: "r", digest: "", node: "a", role: role, from: .initialize, priority: 100, reason: "", peer: nil,
      isLeaving: false, lease: nil, controlSocket: "")
    let isRoot = router.notify[0].user != nil
    return HookAssignment(order: order, router: router, cluster: "c", programs: router.notify, isRoot: isRoot) { _ in }
  }

  private func isFirstScriptInterrupted(
    from old: ClusterConfiguration.Role, to new: ClusterConfiguration.Role, keys: String
  ) throws -> Bool {
    let earlier = try assignment(old, keys: keys)
    let script = try #require(earlier.steps.first { $0.isProgram })
    return try assignment(new, keys: keys).interrupts(script, of: earlier.order)
  }

  @Test(
    "The loss of the addresses ends a script only if the next holder depends on that",
    arguments: [
      ("notify: [/restart]", false),
      ("notify: {run: [/claim], retry: true, when: [active]}", true),
      ("notify: [[/restart], {run: [/demote], retry: true}]", true),
      ("notify: [/restart], units: [db.service]", true),
      ("notify: [/restart], when_cut_off: release", true),
    ])
  func loss(keys: String, isInterrupted: Bool) throws {
    #expect(try isFirstScriptInterrupted(from: .active, to: .backup, keys: keys) == isInterrupted)
  }

  @Test(
    "A takeover ends a script only if there is something to do for the new role",
    arguments: [
      ("notify: [/mail]", true),
      ("notify: {run: [/mail], when: [backup]}", false),
      ("notify: {run: [/mail], when: [backup], root: true}, units: [db.service]", true),
    ])
  func takeover(keys: String, isInterrupted: Bool) throws {
    #expect(try isFirstScriptInterrupted(from: .backup, to: .active, keys: keys) == isInterrupted)
  }

  @Test("A change between two roles without the addresses ends no script")
  func withoutAddresses() throws {
    #expect(try !isFirstScriptInterrupted(from: .backup, to: .fault, keys: "notify: {run: [/demote], retry: true}"))
  }
}
