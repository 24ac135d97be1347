import Configuration
import Testing

struct AddressChangesTests {
  private func cluster(with addresses: String) throws -> ClusterConfiguration {
    try configuration(
      """
      cluster: c
      nodes: [{name: a, address: [10.0.0.1, "fd00::1"]}]
      virtual_routers: [{name: main, vrid: 1, addresses: [\(addresses)]}]
      """)
  }

  @Test(
    "A reload names the addresses that the admin has removed and added, and shortens a long list",
    arguments: [
      ("10.0.0.40/24, 10.0.0.39/24", []),
      ("10.0.0.93/24, 10.0.0.40/24", ["removed 10.0.0.39/24", "added 10.0.0.93/24"]),
      ("'fd00::9/64'", ["removed 10.0.0.39/24 and 10.0.0.40/24", "added fd00::9/64"]),
      (
        (39...50).map { "10.0.0.\($0)/24" }.joined(separator: ","),
        ["added 10.0.0.41/24, 10.0.0.42/24, 10.0.0.43/24, 10.0.0.44/24, and 6 more"]
      ),
    ] as [(String, [String])])
  func changes(to addresses: String, expected: [String]) throws {
    #expect(try cluster(with: addresses).addressChanges(since: cluster(with: "10.0.0.39/24, 10.0.0.40/24")) == expected)
  }
}
