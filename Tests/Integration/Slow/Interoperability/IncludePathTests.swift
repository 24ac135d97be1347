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
    "/run/h4/conf.d": 45, "/run/prefix/etc/keepalived/conf.d": 46,
  ]

  private enum Outcome {
    /// The numbers of the included addresses. Without one, there is a warning.
    case found([Int])
    /// This directory is named as missing.
    case missing(String)
    /// The pattern is refused.
    case outside
  }

  /// The main file, its pattern, and the outcome. The working directory is /etc/keepalived.
  private static let cases: [(main: String, pattern: String, outcome: Outcome)] = [
    ("/etc/keepalived/keepalived.conf", "/etc/keepalived/conf.d/*.conf", .found([41])),
    ("/etc/keepalived/keepalived.conf", "/run/ha/conf.d/*.conf", .found([42])),
    ("/etc/keepalived/keepalived.conf", "/run/keepalived/*.conf", .found([43])),
    ("/etc/keepalived/keepalived.conf", "/etc/keepalived/gone/*.conf", .found([])),
    ("/etc/keepalived/keepalived.conf", "gone/*.conf", .found([])),
    ("keepalived.conf", "/run/ha/conf.d/*.conf", .found([42])),
    ("/usr/local/etc/keepalived/keepalived.conf", "/run/ha/conf.d/*.conf", .found([42])),
    ("/etc/keepalived/h3/keepalived.conf", "/etc/keepalived/h3/conf.d/*.conf", .found([44])),

    ("h3/keepalived.conf", "/etc/keepalived/conf.d/*.conf", .found([44])),
    ("/run/h4/keepalived.conf", "/usr/local/etc/keepalived/conf.d/*.conf", .outside),
    ("/run/h4/keepalived.conf", "/usr/local/keepalived/etc/keepalived/conf.d/*.conf", .outside),
    ("/run/h4/keepalived.conf", "/run/prefix/etc/keepalived/conf.d/*.conf", .outside),
    ("/run/prefix/etc/keepalived/keepalived.conf", "/run/prefix/etc/keepalived/conf.d/*.conf", .outside),
    ("/run/h4/keepalived.conf", "/etc/keepalived/{conf.d/*.conf,gone/*.conf}", .missing("/run/h4/gone/")),
    ("/run/h2/etc/keepalived/keepalived.conf", "/etc/keepalived/conf.d/*.conf", .found([])),
    ("/run/h2/etc/keepalived/keepalived.conf", "/etc/keepalived/conf.d/*/*.conf", .found([])),
    ("/run/h4/keepalived.conf", "/etc/keepalived/{conf.d/*.cfg,conf.d/*.ini}", .found([])),
    ("/run/h4/keepalived.conf", "gone/*.conf", .missing("/run/h4/gone/")),

    ("/etc/h2.conf", "/etc/keepalived/conf.d/*.conf", .missing("/etc/conf.d/")),
    ("h3/keepalived.conf", "/etc/keepalived/gone/*/*.conf", .missing("h3/gone/")),
    ("/run/h4/keepalived.conf", "/etc/keepalived/{a,b}/*.conf", .missing("/run/h4/a/")),
    ("/run/h2/etc/keepalived/keepalived.conf", "/run/keepalived/*.conf", .outside),
    ("/run/h4/keepalived.conf", "/run/ha/conf.d/*.conf", .outside),
    ("/run/h4/keepalived.conf", "/run/h4/conf.d/*.conf", .outside),

    ("/etc/keepalived/keepalived.conf", "${_PWD}/conf.d/*.conf", .found([41])),
    ("keepalived.conf", "${_PWD}/conf.d/*.conf", .found([41])),
    ("h3/keepalived.conf", "${_PWD}/conf.d/*.conf", .found([44])),
    ("../../run/h4/keepalived.conf", "${_PWD}/conf.d/*.conf", .found([45])),
    ("/run/h4/keepalived.conf", "${_PWD}/conf.d/*.conf", .found([45])),
  ]

  private static func instance(_ number: Int) -> String {
    "vrrp_instance v\(number) {\ninterface eth0\nvirtual_router_id \(number)\nvirtual_ipaddress { 10.0.10.\(number)/24 }\n}"
  }

  @Test("This host's own file includes what its pattern says, and a copy includes only copies")
  func absolutePatterns() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = testbed["n1"]
      try DoctorTestbed(testbed: testbed).makeConfigurationPrivate(on: "n1")
      try host.perform("mount -t tmpfs tmpfs /usr/local/etc", "rm -rf /etc/conf.d")
      try host.perform("rm -rf /etc/keepalived", "mkdir -p /usr/local/etc/keepalived /run/h2/etc/keepalived/conf.d")
      for (directory, number) in Self.directories {
        try host.perform("mkdir -p \(directory)", "echo '\(Self.instance(number))' >\(directory)/a.conf")
      }
      for (main, pattern, outcome) in Self.cases {
        let output = try host.shell(
          """
          cd /etc/keepalived
          echo '\(Self.instance(40))\ninclude \(pattern)' >\(main)
          '\(Programs.beside("vipctl"))' convert a=\(main) b=\(main) --address a=10.0.10.31 --address b=10.0.10.32
          """)
        let addresses = Set(output.matches(of: /10\.0\.10\.(4\d)\/24/).compactMap { Int($0.1) })
        let context: Comment = "\(main), \(pattern): \(output)"
        switch outcome {
        case .found(let numbers):
          #expect(addresses.sorted() == [40] + numbers && output.contains("no such file") == numbers.isEmpty, context)
        case .missing(let directory):
          #expect(addresses.isEmpty && output.contains("cannot include \(directory): no such directory"), context)
          #expect(output.contains("an empty one will do"), context)
        case .outside: #expect(addresses.isEmpty && output.contains("make the include relative"), context)
        }
      }
    }
  }

  @Test(
    "If a script of this host's own file stops keepalived, the advised copy of the directory can be converted",
    arguments: ["/etc/keepalived/bin", "/run/bin"])
  func ownScript(in directory: String) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = testbed["n1"]
      func convert(_ main: String) throws -> CommandResult {
        let addresses = ["--address", "a=10.0.10.31", "--address", "b=10.0.10.32"]
        return try host.run(Programs.beside("vipctl"), ["convert", "a=\(main)", "b=\(main)"] + addresses)
      }
      let instance = Self.instance(40).replacing("eth0", with: "eth0\ntrack_script { c }")
      try DoctorTestbed(testbed: testbed).makeConfigurationPrivate(on: "n1")
      try host.perform(
        "mkdir -p /etc/keepalived \(directory)",
        "echo 'vrrp_script c {\nscript \(directory)/c.sh\n}\n\(instance)' >/etc/keepalived/keepalived.conf",
        "echo '#!/bin/sh\npgrep nginx || systemctl stop keepalived' >\(directory)/c.sh")
      #expect(try convert("/etc/keepalived/keepalived.conf").output.contains("in a copy of the directory of this file"))

      let copy = directory.hasPrefix("/etc") ? "/run/copy/bin/c.sh" : "/run/copy/c.sh"
      try host.perform("cp -r /etc/keepalived /run/copy", "sed 's/systemctl.*/exit 1/' \(directory)/c.sh >\(copy)")
      let result = try convert("/run/copy/keepalived.conf")
      #expect(result.status.isSuccess, "\(result)")
    }
  }
}
