// Network faults that only tests and benchmarks need: one-way links, lost advertisements, removed interfaces.
// If no interface is named, all of the node's interfaces are meant.

extension Testbed {
  /// Drops all packets from one node to another. The other direction works.
  public func block(from sender: TestbedNode, to receiver: TestbedNode) throws(TestbedError) {
    try change("add", Self.directions(from: sender, to: receiver))
  }

  public func unblock(from sender: TestbedNode, to receiver: TestbedNode) throws(TestbedError) {
    try change("delete", Self.directions(from: sender, to: receiver))
  }

  /// Blocks both directions between two nodes. Others reach both.
  public func separate(_ one: TestbedNode, _ other: TestbedNode) throws(TestbedError) {
    try change("add", Self.directions(from: one, to: other) + Self.directions(from: other, to: one))
  }

  public func reunite(_ one: TestbedNode, _ other: TestbedNode) throws(TestbedError) {
    try change("delete", Self.directions(from: one, to: other) + Self.directions(from: other, to: one))
  }

  /// Stops a whole host while `body` runs, as a hypervisor does: its processes stand still, and its frames are lost.
  public func pause(_ node: TestbedNode, while body: () async throws -> Void) async throws {
    try await node.freeze()
    try partition(node)
    try await body()
    try heal(node)
    try node.thaw()
  }

  /// Drops this percentage of all advertisements, at random.
  public func loseAdvertisements(percent: Int) throws(TestbedError) {
    let chance = percent < 100 ? "numgen random mod 100 < \(percent) " : ""
    let rules = ["ip protocol 112", "ip6 nexthdr 112"].map { "add rule bridge tests loss \($0) \(chance)drop\n" }
    try filter("flush chain bridge tests loss\n" + (percent > 0 ? rules.joined() : ""))
  }

  /// Lets the nodes' first interfaces reach only the client, as in a private VLAN. That also holds after a boot.
  public func isolateFirstInterfaces(of nodes: [TestbedNode]) throws(TestbedError) {
    let senders = nodes.map { hardwareAddress(of: $0, interface: 0) }.joined(separator: ", ")
    try filterAtSwitch(table: "isolation", ["ether saddr { \(senders) } oifname != \(client.ports()[0]) drop"])
  }

  /// Adds an nftables table with rules for the frames that the bridges forward.
  public func filterAtSwitch(table: String, _ rules: [String]) throws(TestbedError) {
    let chain = (["type filter hook forward priority 0"] + rules).joined(separator: "; ")
    try wire.require("nft", ["table bridge \(table) { chain forward { \(chain); }; }"])
  }

  public func removeFilterAtSwitch(table: String) throws(TestbedError) {
    try wire.require("nft", ["delete table bridge \(table)"])
  }

  private static func directions(from sender: TestbedNode, to receiver: TestbedNode) throws(TestbedError) -> [String] {
    let ports = try receiver.ports()
    return try sender.ports().flatMap { from in ports.map { "\"\(from)\" . \"\($0)\"" } }
  }

  /// - Parameter command: `add` or `delete`.
  private func change(_ command: String, _ directions: [String]) throws(TestbedError) {
    let elements = "element bridge tests blocked { \(directions.joined(separator: ", ")) }\n"
    // Only existing elements can be deleted, so they are added first.
    try filter("add \(elements)\(command) \(elements)")
  }

  /// Changes what the bridges drop.
  private func filter(_ commands: String) throws(TestbedError) {
    let table = """
      add table bridge tests
      add set bridge tests blocked { typeof iifname . oifname; }
      add chain bridge tests loss
      add chain bridge tests forward { type filter hook forward priority 0; }
      flush chain bridge tests forward
      add rule bridge tests forward iifname . oifname @blocked drop
      add rule bridge tests forward jump loss

      """
    try wire.require("nft", ["-f", "-"], input: table + commands)
  }

  /// Removes all of the node's interfaces, with everything on them.
  public func unplug(_ node: TestbedNode) throws(TestbedError) {
    for interface in node.layout.interfaces { try node.require("ip", ["link", "del", interface.name]) }
  }

  /// Adds new interfaces with the same names and the node's own addresses.
  public func plug(_ node: TestbedNode) throws(TestbedError) {
    try connect(node)
    try node.waitForAddresses()
  }
}
