// swift-tools-version: 6.2
import PackageDescription

// Warnings are errors with the compilers that we test. A new warning of a later one must not break a user's build.
#if compiler(>=6.4)
  let warningLevel = WarningLevel.warning
#else
  let warningLevel = WarningLevel.error
#endif

/// The settings of every target.
let strict: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .treatAllWarnings(as: warningLevel),
  .enableUpcomingFeature("ExistentialAny"),
]

/// A library that is named like its folder.
func module(
  _ path: String, _ dependencies: [Target.Dependency] = [], exclude: [String] = [], resources: [Resource]? = nil
) -> Target {
  .target(
    name: folder(of: path), dependencies: dependencies, path: path, exclude: exclude, resources: resources,
    swiftSettings: strict)
}

/// No clock, no I/O, and no randomness of its own: `.ci/check` holds these modules to it.
func pureModule(_ path: String, _ dependencies: [Target.Dependency] = [], exclude: [String] = []) -> Target {
  module(path, dependencies, exclude: exclude)
}

/// A program that is named like its folder.
func program(_ path: String, _ dependencies: [Target.Dependency], exclude: [String] = []) -> Target {
  .executableTarget(
    name: folder(of: path), dependencies: dependencies, path: path, exclude: exclude, swiftSettings: strict)
}

func systemLibrary(_ name: String, pkgConfig: String, apt: [String]) -> Target {
  .systemLibrary(name: name, path: "Sources/CLibraries/\(name)", pkgConfig: pkgConfig, providers: [.apt(apt)])
}

/// - Parameter path: Default: the folder of that name in Tests/Unit.
func tests(_ name: String, in path: String? = nil, _ dependencies: [Target.Dependency], exclude: [String] = [])
  -> Target
{
  .testTarget(
    name: name, dependencies: dependencies + ["Repository", "TestTraits"], path: path ?? "Tests/Unit/\(name)",
    exclude: exclude,
    swiftSettings: strict)
}

/// A group of the second tier: a folder in Tests/Integration.
func integration(_ group: String, _ dependencies: [Target.Dependency], exclude: [String] = []) -> Target {
  tests("\(group)Integration", in: "Tests/Integration/\(group)", dependencies, exclude: exclude)
}

func folder(of path: String) -> String { String(path.split(separator: "/").last ?? "") }

let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
/// SwiftNIO, and the packages that it depends on: SwiftPM warns about packages that no target uses.
let nio: [Target.Dependency] =
  ["NIOCore", "NIOPosix", "NIOHTTP1"].map { .product(name: $0, package: "swift-nio") } + [
    .product(name: "Atomics", package: "swift-atomics"), .product(name: "DequeModule", package: "swift-collections"),
  ]
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")
let systemPackage = Target.Dependency.product(name: "SystemPackage", package: "swift-system")

/// The modules in Sources/Support.
let support: [Target.Dependency] = ["NetworkTypes", "TextOutput", "HostTools"]

let package = Package(
  name: "vipd",
  products: [
    .executable(name: "vipd", targets: ["vipd"]),
    .executable(name: "vipctl", targets: ["vipctl"]),
    // Preloaded by a test.
    .library(name: "ShiftedClock", type: .dynamic, targets: ["ShiftedClock"]),
  ],
  dependencies: [
    // Exact versions, also of what these packages depend on: two builds of a commit must be the same.
    .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
    .package(url: "https://github.com/apple/swift-atomics", exact: "1.3.0"),
    .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0"),
    .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
    .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
    .package(url: "https://github.com/apple/swift-protobuf", exact: "1.39.0", traits: []),
    .package(url: "https://github.com/apple/swift-system", exact: "1.8.1"),
  ],
  targets: [
    // MARK: Core: what decides
    pureModule("Sources/Core/VRRP", ["NetworkTypes", "CLibssl"]),
    pureModule("Sources/Core/RouterTypes", ["VRRP", "NetworkTypes"]),
    pureModule(
      "Sources/Core/Peers", ["RouterTypes", "VRRP", "NetworkTypes", "TextOutput", "CLibssl", protobuf],
      exclude: ["Messages/peers.proto"]),
    pureModule(
      "Sources/Core/Failover", ["Peers", "ProblemTypes", "RouterTypes", "VRRP", "NetworkTypes", "TextOutput"]),
    pureModule("Sources/Core/Connections", ["Failover", "Peers", "RouterTypes", "VRRP", "NetworkTypes"]),
    pureModule(
      "Sources/Core/Configuration", ["RouterTypes", "VRRP", "ProblemTypes", "NetworkTypes", "TextOutput", "CLibyaml"]),
    pureModule("Sources/Core/HookScheduling", ["Configuration", "RouterTypes", "VRRP", "NetworkTypes"]),

    // MARK: Core: what people read
    pureModule(
      "Sources/Core/Status",
      [
        "ProblemTypes", "Failover", "Connections", "Peers", "Configuration", "RouterTypes", "VRRP", "NetworkTypes",
        "TextOutput",
      ]),
    // A target of its own, because the modules that Status reads also name their problems.
    pureModule("Sources/Core/ProblemTypes", ["TextOutput"]),
    pureModule("Sources/Core/ControlAPI", ["Status", "TextOutput"]),

    // MARK: Host: what touches the machine
    module("Sources/Host/ConfigurationFiles", ["Configuration", "Peers", "VRRP", systemPackage] + support),
    module("Sources/Host/Watches", ["Configuration", "CLinux", systemPackage] + support),
    module("Sources/Host/Docker", ["Watches", "HTTPClient", "Configuration"] + support),
    module(
      "Sources/Host/HealthChecks",
      ["Docker", "Watches", "Configuration", "HTTPClient", "CLinux", systemPackage] + support),
    module("Sources/Host/HTTPClient", ["CLibssl", "CLinux"] + support + nio),
    module(
      "Sources/Host/Hooks",
      ["HookScheduling", "HealthChecks", "HTTPClient", "Configuration", "Status", "RouterTypes", "VRRP"] + support),
    module("Sources/Host/LinuxNetwork", ["CLibnl", "CLinux"] + support),
    module("Sources/Host/AddressProbing", ["LinuxNetwork", "Failover", "VRRP", "NetworkTypes"]),

    // MARK: The programs
    module(
      "Sources/Daemon",
      [
        "Failover", "Connections", "Peers", "ProblemTypes", "RouterTypes", "VRRP", "Configuration", "ControlAPI",
        "Status", "HealthChecks", "LinuxNetwork", "Hooks", "HookScheduling", "Docker", "ConfigurationFiles", "CLibcap",
        "AddressProbing", "Watches", "CLinux", logging, systemPackage,
      ]
        + support + nio, resources: [.embedInCode("Control/LivePage.html")]),
    program(
      "Sources/vipd", ["Daemon", "ControlTool", "Configuration", "ControlAPI", "TextOutput", argumentParser, logging]),
    // For a clone. In a package, vipctl is a link to vipd, so that Swift's libraries are installed only once.
    .executableTarget(
      name: "vipctl", dependencies: ["ControlTool"], path: "Sources/vipctl/Main", swiftSettings: strict),
    module(
      "Sources/vipctl/ControlTool",
      [
        "ControlAPI", "Status", "Convert", "Configuration", "Doctor", "Peers", "ConfigurationFiles",
        "HealthChecks", "ProblemTypes", "RouterTypes", "VRRP", "HTTPClient", "CLinux", "Failover", argumentParser,
        systemPackage,
      ] + support),
    pureModule(
      "Sources/vipctl/Convert", ["Configuration", "RouterTypes", "VRRP", "NetworkTypes", "TextOutput"]),
    module(
      "Sources/vipctl/Doctor",
      [
        "Configuration", "Docker", "ProblemTypes", "RouterTypes", "VRRP", "Status", "HealthChecks", "LinuxNetwork",
        "ConfigurationFiles", "Peers", "Failover", "Convert", "HTTPClient", "AddressProbing", "CLinux",
        systemPackage,
      ]
        + support),

    // MARK: What all of them use
    pureModule("Sources/Support/NetworkTypes"),
    module("Sources/Support/TextOutput"),
    module("Sources/Support/HostTools", ["NetworkTypes", "TextOutput", "CLinux", systemPackage]),
    systemLibrary("CLibnl", pkgConfig: "libnl-route-3.0", apt: ["libnl-3-dev", "libnl-route-3-dev"]),
    systemLibrary("CLibcap", pkgConfig: "libcap", apt: ["libcap-dev"]),
    systemLibrary("CLibssl", pkgConfig: "openssl", apt: ["libssl-dev"]),
    systemLibrary("CLibyaml", pkgConfig: "yaml-0.1", apt: ["libyaml-dev"]),
    // The calls that Glibc's module lacks.
    .target(name: "CLinux", path: "Sources/CLibraries/CLinux"),

    // MARK: What tests and tools share
    // Hosts in network namespaces, with clients, stubs, and faults.
    module(
      "Tests/Support/Testbed",
      ["Configuration", "CLinux", "CTestTools"] + support),
    // Whole clusters in virtual time.
    pureModule(
      "Tests/Support/Simulator",
      [
        "Failover", "Status", "HookScheduling", "Peers", "Configuration", "RouterTypes", "VRRP", "NetworkTypes",
        .product(name: "HeapModule", package: "swift-collections"),
      ]),
    // Randomized simulations. The tests run some seeds, and `explore` runs any number.
    module(
      "Tests/Support/SimulatedScenarios",
      ["Simulator", "Failover", "Peers", "Configuration", "RouterTypes", "VRRP", "NetworkTypes"]),
    // Three nodes and what they say to each other.
    module("Tests/Support/ProtocolFixtures", ["RouterTypes", "VRRP", "NetworkTypes"]),
    // What must hold for any input from outside.
    module(
      "Tests/Support/FuzzTargets",
      [
        "HostTools", "RouterTypes", "VRRP", "Failover", "Connections", "Peers", "NetworkTypes", "Configuration",
        "ControlAPI", "Daemon", "Status", "TextOutput", logging,
      ]
        + nio,
      exclude: ["Corpus"]),
    module("Tests/Support/Repository"),
    // What a test needs, and when it may run. It is a test target, because only those can import Testing.
    .testTarget(
      name: "TestTraits", dependencies: ["Testbed", "Repository"] + support,
      path: "Tests/Support/TestTraits", swiftSettings: strict),
    // Expectations about clusters of real daemons, for both tiers.
    tests(
      "ClusterSupport", in: "Tests/Support/ClusterSupport",
      ["Testbed", "ControlAPI", "Status", "ProblemTypes"] + support),
    // System calls that only tests need.
    .target(name: "CTestTools", path: "Tests/Support/CTestTools"),
    // A clock that a test can set for one process alone.
    .target(name: "ShiftedClock", path: "Tests/Support/ShiftedClock"),

    // MARK: Tools, which are not installed
    program(
      "Tests/Tools/rehearse",
      [
        "Testbed", "Failover", "Peers", "ConfigurationFiles", "RouterTypes", "VRRP", "Configuration", "Status",
        "Repository", "CLinux", argumentParser,
      ]
        + support),
    program("Tests/Tools/stub", ["Testbed"]),
    program(
      "Tests/Tools/compare", ["Testbed", "Simulator", "Repository", "CLinux", argumentParser] + support,
      exclude: ["run", "fetch-keepalived", "accepted-losses.txt", "results.json"]),
    program("Tests/Tools/benchmark", ["Testbed", "Repository", argumentParser] + support, exclude: ["run"]),
    program(
      "Tests/Tools/explore",
      [
        "SimulatedScenarios", "Simulator", "Failover", "Connections", "NetworkTypes", "HostTools", "Repository",
        "CLinux",
      ],
      exclude: ["run"]),
    program("Tests/Tools/fuzz", ["FuzzTargets"], exclude: ["run"]),
    program("Tests/Tools/draw", ["Testbed"]),
    // For `swift build --target programs`.
    .target(name: "programs", dependencies: ["vipd", "vipctl", "rehearse", "stub"], path: "Tests/Tools/programs"),
  ]
)

// MARK: The two tiers of tests

/// What tests with real daemons use.
let clusters: [Target.Dependency] =
  [
    "ClusterSupport", "Testbed", "Configuration", "Peers", "ProblemTypes", "RouterTypes", "VRRP", "ControlAPI",
    "Status",
  ] + support
let simulations: [Target.Dependency] = ["SimulatedScenarios", "Simulator", "RouterTypes", "VRRP", "NetworkTypes"]

/// For `Tests/run` and `swift test`.
let firstTier: [Target] = [
  tests("TextOutputTests", ["TextOutput"]),
  tests("NetworkTypesTests", ["NetworkTypes"]),
  tests("VRRPTests", ["ProtocolFixtures", "Simulator", "RouterTypes", "VRRP", "NetworkTypes"]),
  tests("PeersTests", ["Peers", "ProtocolFixtures", "RouterTypes", "VRRP", "NetworkTypes"]),
  tests(
    "FailoverTests",
    [
      "Failover", "Connections", "Peers", "Status", "Simulator", "ProtocolFixtures", "RouterTypes", "VRRP",
      "NetworkTypes", "TextOutput",
    ]),
  tests("HookSchedulingTests", ["HookScheduling", "Configuration", "RouterTypes", "VRRP", "NetworkTypes"]),
  tests(
    "ConfigurationTests",
    ["Configuration", "ConfigurationFiles", "RouterTypes", "VRRP", "NetworkTypes", "TextOutput"],
    exclude: ["Fixtures"]),
  tests("ConvertTests", ["Convert", "Configuration", "VRRP", "NetworkTypes"]),
  tests(
    "StatusTests",
    [
      "Configuration", "ControlAPI", "Failover", "Status", "Peers", "Simulator", "NetworkTypes", "ProblemTypes",
      "RouterTypes", "VRRP",
      "TextOutput",
    ]),
  tests(
    "HealthChecksTests",
    ["HealthChecks", "Hooks", "HTTPClient", "Configuration", "Docker", "Watches", "CLinux", "CLibssl"] + support + nio
  ),
  tests("DockerTests", ["Docker"]),
  tests("LinuxNetworkTests", ["LinuxNetwork", "NetworkTypes", "CLinux", "CLibcap"]),
  tests(
    "DaemonTests",
    [
      "Daemon", "Watches", "Failover", "Peers", "CLinux", "ProblemTypes", "RouterTypes", "VRRP", "Configuration",
      "ControlAPI",
      "ConfigurationFiles", "Status", "HealthChecks", "HookScheduling", "LinuxNetwork", logging, systemPackage,
    ]
      + support + nio,
    exclude: ["example-key"]),
  tests(
    "VipctlTests",
    [
      "vipctl", "ControlTool", "Doctor", "Configuration", "ControlAPI", "Status", "HTTPClient", "Daemon", "Docker",
      "ProblemTypes", "RouterTypes", "VRRP", "LinuxNetwork", "ClusterSupport", "CLinux", logging, "Connections",
      "HealthChecks", "Simulator",
    ]
      + support
      + nio),
  tests(
    "FormatTests",
    [
      "Daemon", "Failover", "Peers", "ProblemTypes", "RouterTypes", "VRRP", "Configuration", "Status", "HealthChecks",
      "HookScheduling", "ProtocolFixtures", "Testbed", "NetworkTypes", "TextOutput", "ConfigurationFiles",
    ],
    exclude: ["0.11.6", "0.12.0", "0.13.0", "0.14.0"]),
  tests("BenchmarkTests", ["benchmark", "Configuration"]),
  tests("CompareTests", ["compare", "Testbed", "NetworkTypes"]),

  tests("SimulationTests", in: "Tests/Simulation", simulations, exclude: ["Scenarios"]),
  tests("SystemTests", in: "Tests/System", clusters + ["rehearse"]),
]

/// For `Tests/run integration`. Their suites have the trait `.secondTier`, so `swift test` skips them.
let secondTier: [Target] = [
  integration("Sweeps", simulations + ["FuzzTargets", "Testbed"]),
  integration("Slow", clusters + ["rehearse", "compare"]),
  integration("Tools", clusters),
  integration("Browser", clusters),
  integration("Docker", clusters),
  integration("Pages", clusters),
  integration("Packages", clusters, exclude: ["image", "last-release"]),
  integration("Kernels", clusters),
  integration("Measuring", clusters + ["compare"]),
]

package.targets += firstTier + secondTier
