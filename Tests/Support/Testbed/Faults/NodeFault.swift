// The faults of a whole node that a rehearsal plays.

public enum NodeFault: Sendable, Hashable {
  /// The daemon gets SIGTERM.
  case daemonStopped
  /// The daemon gets SIGKILL, and its host lives on.
  case daemonKilled
  case hostKilled
  case linkCut
  /// The link keeps its carrier, but nothing passes.
  case partition

  /// - Parameter daemon: the one that runs on the node; nil if none does.
  public func inject(on node: TestbedNode, running daemon: NodeProcess?, in testbed: Testbed) throws(TestbedError) {
    switch self {
    case .daemonStopped: daemon?.terminate()
    case .daemonKilled: daemon?.kill()
    case .hostKilled: try testbed.killHost(node)
    case .linkCut: try testbed.cutLink(of: node)
    case .partition: try testbed.partition(node)
    }
  }

  /// Brings back the host and its network. If the fault ``endsDaemon``, the caller starts that again.
  public func repair(on node: TestbedNode, in testbed: Testbed) throws(TestbedError) {
    switch self {
    case .daemonStopped, .daemonKilled: break
    case .hostKilled: try testbed.bootHost(node)
    case .linkCut: try testbed.restoreLink(of: node)
    case .partition: try testbed.heal(node)
    }
  }

  public var endsDaemon: Bool { self != .linkCut && self != .partition }
}
