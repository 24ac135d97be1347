import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Which directory `vipctl convert` reads for an `include` with an absolute pattern.
@Suite("Absolute includes", .secondTier, .runsClusters)
struct IncludePathTests {
  /// Each directory has a file with one address, which ends with this number.
  private static let directories = [
    "/etc/keepalived/conf.d": 41, "/run/ha/conf.d": 42, "/run/keepalived": 43, "/etc/keepalived/h3/conf.d": 44,
    "/run/h4/conf.d": 45,
  ]

  /// The main file, its pattern, and the addresses of the result.
  private static let cases: [(main: String, pattern: String, found: [Int])] = [
    ("/etc/keepalived/keepalived.conf", "/etc/keepalived/conf.d/*.conf", [41]),
    ("/etc/keepalived/keepalived.conf", "/run/ha/conf.d/*.conf", [42]),
    ("/etc/keepalived/keepalived.conf", "/run/keepalived/*.conf", [43]),
    ("keepalived.conf", "/run/ha/conf.d/*.conf", [42]),
    ("/usr/local/etc/keepalived/keepalived.conf", "/run/ha/conf.d/*.conf", [42]),
    ("/run/h2/etc/keepalived/keepalived.conf", "/etc/keepalived/conf.d/*.conf", []),
    ("/run/h2/etc/keepalived/keepalived.conf", "/run/keepalived/*.conf", []),
    ("/etc/h2.conf", "/etc/keepalived/conf.d/*.conf", []),
    ("h3/keepalived.conf", "/etc/keepalived/conf.d/*.conf", [44]),
    ("/etc/keepalived/h3/keepalived.conf", "/etc/keepalived/h3/conf.d/*.conf", [44]),
    ("/run/h4/keepalived.conf", "/usr/local/etc/keepalived/conf.d/*.conf", [45]),
    ("/run/h4/keepalived.conf", "/run/ha/conf.d/*.conf", [45]),
  ]

  private static func instance(_ number: Int) -> String {
    "vrrp_instance v\(number) {\ninterface eth0\nvirtual_router_id \(number)\nvirtual_ipaddress { 10.0.10.\(number)/24 }\n}"
  }

  @Test("This host's own file includes what its pattern says, and a copy includes only copies")
  func absolutePatterns() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = testbed["n1"]
      try DoctorTestbed(testbed: testbed).makeConfigurationPrivate(on: "n1")
      try host.perform("mount -t tmpfs tmpfs /usr/local/etc")
      try host.perform("rm -rf /etc/keepalived", "mkdir -p /usr/local/etc/keepalived /run/h2/etc/keepalived/conf.d")
      for (directory, number) in Self.directories {
        try host.perform("mkdir -p \(directory)", "echo '\(Self.instance(number))' >\(directory)/a.conf")
      }
      for (main, pattern, found) in Self.cases {
        let output = try host.shell(
          """
          cd /etc/keepalived
          echo '\(Self.instance(40))\ninclude \(pattern)' >\(main)
          '\(Programs.beside("vipctl"))' convert a=\(main) b=\(main) --address a=10.0.10.31 --address b=10.0.10.32
          """)
        let addresses = Set(output.matches(of: /10\.0\.10\.(4\d)\/24/).compactMap { Int($0.1) })
        #expect(addresses.sorted() == [40] + found, "\(main), \(pattern): \(output)")
        #expect(output.contains("no such file") == found.isEmpty, "\(main), \(pattern): \(output)")
        let isGuess = main.hasPrefix("/run/h4") && pattern.hasPrefix("/run")
        #expect(output.contains("assuming that") == isGuess, "\(main), \(pattern): \(output)")
      }
    }
  }
}
