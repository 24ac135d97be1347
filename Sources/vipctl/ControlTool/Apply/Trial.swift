import Configuration
import ControlAPI

/// A node that `vipctl apply` has reached and locked, and on which it has tried the new file.
struct Trial: Sendable {
  let node: ApplyNode
  let access: NodeAccess
  let before: HostState
  /// The files that a rollback can use: the one on disk and, if that is not in effect, what an earlier run has replaced.
  let oldFiles: [[UInt8]]
  /// Whether the file on disk is neither in effect nor the new one.
  let hasForeignEdit: Bool
  /// Nil if vipd is not running there.
  let plan: ReloadPlan?
  let needsChange: Bool

  static func run(_ file: [UInt8], on node: ApplyNode, through template: NodeAccess) async throws -> Trial {
    let (access, before) = try await find(node, template, for: file)
    do {
      try await access.stage(file)
      if before.status == nil { try await access.check() }
      let plan = before.status == nil ? nil : try await access.plan()
      let needsChange = before.file != file || [.accepted, .refused].contains(plan?.verdict)
      let previous = before.isFileInEffect ? nil : try await access.previousFile()
      return Trial(
        node: node, access: access, before: before, oldFiles: [before.file, previous].compactMap(\.self),
        hasForeignEdit: !before.isFileInEffect && before.file != nil && before.file != file, plan: plan,
        needsChange: needsChange)
    } catch {
      // The first failure is the one to report.
      try? await access.release()
      throw error
    }
  }

  /// The file that this node's vipd ran before, from whichever node has it.
  func runningFile(among trials: [Trial]) -> [UInt8]? {
    guard let digest = before.runningDigest else { return nil }
    return trials.flatMap(\.oldFiles).first { ClusterFile.digest(of: $0) == digest }
  }

  /// The plan as text.
  func lines(among trials: [Trial]) -> [String] {
    guard needsChange else { return ["already has this file"] }
    var lines = plan?.lines ?? ["vipd is not running, so the file was checked, but not tried"]
    if hasForeignEdit { lines.append("the file on disk is not in effect, and is kept as \(access.path).previous") }
    if plan != nil, runningFile(among: trials) == nil {
      lines.append("a rollback is impossible, because no node has a copy of the file that is in effect")
    }
    return lines
  }

  /// Tries the node's name, which the admin's ssh configuration may know, and then its addresses. The file is sent only
  /// to a host that has proved to be the node.
  private static func find(_ node: ApplyNode, _ template: NodeAccess, for file: [UInt8]) async throws -> (
    NodeAccess, HostState
  ) {
    var failures: [String] = []
    for host in node.name == template.origin ? [nil] : [node.name] + node.addresses as [String?] {
      var access = template
      access.shell.host = host
      do {
        let state = try await access.inspect()
        if let obstacle = state.obstacle(toBeing: node, path: access.path) { throw CommandFailure(obstacle) }
        let socket = state.parsedFile?.controlSocket
        if socket != ClusterFile.parse(bytes: file, fileName: "").controlSocket {
          access.socket = socket ?? ClusterConfiguration.Control.standardSocket
        }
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
