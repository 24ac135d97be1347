import Configuration
import RouterTypes
import Testing
import VRRP

/// A virtual router's settings on their way from the cluster file to a node.
@Suite struct SettingsTests {
  /// One for each property, with another value than the default.
  private static let lines = [
    "preempt: false", "version: 2", "transport: multicast", "checksum: rfc9568", "minimum_ttl: 1", "lease: off",
    "connections: keep", "when_all_fail: release",
  ]

  @Test("Each setting reaches the node, and is shown as the file has it", arguments: lines)
  func reachesTheNode(line: String) throws {
    let cluster = try ClusterFile.parse(text: clusterFile(routerKey: line), fileName: "f").get()
    #expect(cluster.virtualRouters(for: cluster.nodes[0].name).map(\.settings.lines) == [[line]])
  }

  @Test("These tests cover each setting of a virtual router")
  func noneIsForgotten() {
    #expect(Mirror(reflecting: VirtualRouterSettings()).children.count == Self.lines.count)
    #expect(VirtualRouterSettings().lines == [])
  }
}
