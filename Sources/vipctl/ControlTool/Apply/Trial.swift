import Configuration
import ControlAPI
import TextOutput

/// A node that `vipctl apply` has reached and locked, and on which it has tried the new file.
struct Trial: Sendable {
  let node: ApplyNode
  let access: NodeAccess
  let before: HostState
  /// Nil if vipd is not running there.
  let plan: ReloadPlan?
  let needsChange: Bool

  static func run(_ file: [UInt8], on node: ApplyNode, through template: NodeAccess) async throws -> Trial {
    let (access, before) = try await find(node, template)
    do {
      try await access.stage(file)
      if before.status == nil { try await access.check() }
      let plan = before.status == nil ? nil : try await access.plan()
      let needsChange = before.file != file || [.accepted, .refused].contains(plan?.verdict)
      return Trial(node: node, access: access, before: before, plan: plan, needsChange: needsChange)
    } catch {
      // The first failure is the one to report.
      try? await access.release()
      throw error
    }
  }

  /// The plan as text.
  var lines: [String] {
    guard needsChange else { return ["already has this file"] }
    return plan?.lines ?? ["vipd is not running, so the file was checked, but not tried"]
  }

  /// Tries the node's name, which the admin's ssh configuration may know, and then its addresses. The file is sent only
  /// to a host that has proved to be the node.
  private static func find(_ node: ApplyNode, _ template: NodeAccess) async throws -> (NodeAccess, HostState) {
    var failures: [String] = []
    for host in node.name == template.origin ? [nil] : [node.name] + node.addresses as [String?] {
      var access = template
      access.shell.host = host
      do {
        let state = try await access.inspect()
        if let obstacle = state.obstacle(toBeing: node, path: access.path) { throw CommandFailure(obstacle) }
        access.socket = state.parsedFile?.controlSocket ?? ClusterConfiguration.Control.standardSocket
        return (access, state)
      } catch {
        failures.append(host.map { "ssh \($0): \(error)" } ?? "\(error)")
      }
    }
    throw Unreached(description: failures.joined(separator: "\n"))
  }

  /// No usable host was found for a node.
  struct Unreached: Error, CustomStringConvertible {
    let description: String
  }
}
