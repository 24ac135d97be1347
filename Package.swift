// swift-tools-version: 6.2
import PackageDescription

/// For `Tests/Tools/fuzz/run`: vipd's own code is instrumented, and its dependencies are not.
let isFuzzed = Context.environment["VIPD_FUZZ"] != nil

/// Every target speaks Swift 6 and takes a warning for an error.
let strict: [SwiftSetting] =
  [
    .swiftLanguageMode(.v6),
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
  ] + (isFuzzed ? [.unsafeFlags(["-sanitize=fuzzer,address"])] : [])

/// Tests hold fixtures that are known to be right, so a force unwrap there is an assertion.
func tests(
  _ name: String, _ dependencies: [Target.Dependency], exclude: [String] = [], resources: [Resource] = []
) -> Target {
  .testTarget(
    name: name, dependencies: dependencies + ["Repository"], exclude: exclude, resources: resources,
    swiftSettings: strict)
}

func module(
  _ name: String, _ dependencies: [Target.Dependency] = [], resources: [Resource]? = nil, settings: [SwiftSetting] = []
) -> Target {
  .target(name: name, dependencies: dependencies, resources: resources, swiftSettings: strict + settings)
}

/// Optimized in debug builds too: tests simulate thousands of clusters, seven times as fast.
let optimized: [SwiftSetting] = [.unsafeFlags(["-O"])]

/// No clock, no I/O, and no randomness of its own: `.ci/check` holds these modules to it.
func pureModule(
  _ name: String, _ dependencies: [Target.Dependency] = [], settings: [SwiftSetting] = optimized
) -> Target {
  module(name, dependencies, settings: settings)
}

func program(
  _ name: String, path: String? = nil, exclude: [String] = [], _ dependencies: [Target.Dependency],
  linker: [LinkerSetting] = []
) -> Target {
  .executableTarget(
    name: name, dependencies: dependencies, path: path, exclude: exclude, swiftSettings: strict, linkerSettings: linker)
}

/// For `Tests/run`: links Swift's libraries into the programs that it has built, so that they run on hosts that have none.
/// `--static-swift-stdlib` would compile everything again.
let standalone: [LinkerSetting] =
  Context.environment["VIPD_STANDALONE"] == nil
  ? [] : [.unsafeFlags(["-static-stdlib", "-l_FoundationCollections", "-l_FoundationCShims"])]

let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
/// SwiftNIO, and the packages that it depends on: SwiftPM warns about packages that no target uses.
let nio: [Target.Dependency] =
  ["NIOCore", "NIOPosix", "NIOHTTP1"].map { .product(name: $0, package: "swift-nio") } + [
    .product(name: "Atomics", package: "swift-atomics"), .product(name: "DequeModule", package: "swift-collections"),
  ]
let subprocess = Target.Dependency.product(name: "Subprocess", package: "swift-subprocess")
/// The paths and error numbers in Subprocess's interface.
let systemPackage = Target.Dependency.product(name: "SystemPackage", package: "swift-system")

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
    .package(url: "https://github.com/apple/swift-system", exact: "1.8.1"),
    .package(url: "https://github.com/swiftlang/swift-subprocess", exact: "1.0.2", traits: []),
  ],
  targets: [
    module("TextOutput"),
    pureModule("NetworkTypes"),
    pureModule("VRRP", ["NetworkTypes"]),
    pureModule("VRRPWire", ["VRRP", "NetworkTypes", "CLibssl"]),
    pureModule("FailoverNode", ["VRRPWire", "VRRP", "NetworkTypes", "TextOutput"]),
    module("ClusterConfiguration", ["VRRP", "NetworkTypes", "TextOutput", "CLibyaml"]),
    pureModule("KeepalivedConversion", ["ClusterConfiguration", "VRRP", "NetworkTypes", "TextOutput"], settings: []),
    pureModule(
      "FailoverSimulation",
      [
        "FailoverNode", "ClusterConfiguration", "VRRPWire", "VRRP", "NetworkTypes",
        .product(name: "HeapModule", package: "swift-collections"),
      ]),

    // The host.
    module("HostTools", ["NetworkTypes", "CLinux"]),
    module("HTTPClient", ["HostTools", "NetworkTypes", "TextOutput", "CLibssl", "CLinux"] + nio),
    module(
      "HealthProbes",
      [
        "ClusterConfiguration", "HTTPClient", "HostTools", "NetworkTypes", "TextOutput", "CLinux", subprocess,
        systemPackage,
      ]),
    module("LinuxNetwork", ["HostTools", "NetworkTypes", "CLibnl", "CLinux"], settings: optimized),

    // The programs.
    module("ControlAPI", ["FailoverNode", "ClusterConfiguration", "VRRP", "NetworkTypes", "TextOutput"]),
    module(
      "VIPDaemon",
      [
        "FailoverNode", "VRRPWire", "VRRP", "NetworkTypes", "ClusterConfiguration", "ControlAPI", "HealthProbes",
        "HostTools", "LinuxNetwork", "TextOutput", "CLibcap", "CLinux", logging,
      ] + nio, resources: [.embedInCode("Control/LivePage.html")]),
    module(
      "Rehearsal",
      ["FailoverSimulation", "ClusterConfiguration", "HostTools", "NetworkTypes", "ControlAPI", "TextOutput", "CLinux"]),
    module(
      "Diagnosis",
      [
        "ClusterConfiguration", "VRRPWire", "VRRP", "HostTools", "NetworkTypes", "ControlAPI", "TextOutput",
        "LinuxNetwork",
        subprocess, systemPackage,
      ]),
    program("vipd", ["VIPDaemon", "ClusterConfiguration", "ControlAPI", argumentParser, logging], linker: standalone),
    program(
      "vipctl",
      [
        "ControlAPI", "FailoverSimulation", "KeepalivedConversion", "ClusterConfiguration", "Diagnosis", "Rehearsal",
        "VRRPWire", "VRRP", "NetworkTypes", "HealthProbes", "HTTPClient", "HostTools", "TextOutput", "CLinux",
        argumentParser,
      ], linker: standalone),

    // Both programs, for `swift build --target programs`.
    .target(name: "programs", dependencies: ["vipd", "vipctl"], path: "Packaging/programs"),

    // The system's libraries, and the calls that Glibc's module lacks.
    .systemLibrary(
      name: "CLibnl", pkgConfig: "libnl-route-3.0", providers: [.apt(["libnl-3-dev", "libnl-route-3-dev"])]),
    .systemLibrary(name: "CLibcap", pkgConfig: "libcap", providers: [.apt(["libcap-dev"])]),
    .systemLibrary(name: "CLibssl", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
    .systemLibrary(name: "CLibyaml", pkgConfig: "yaml-0.1", providers: [.apt(["libyaml-dev"])]),
    .target(name: "CLinux"),

    .target(name: "Repository", path: "Tests/Support/Repository", swiftSettings: strict),
    // System calls that only tests need.
    .target(name: "CTestTools", path: "Tests/Support/CTestTools"),
    // A clock that a test can set for one process alone.
    .target(name: "ShiftedClock", path: "Tests/Support/ShiftedClock"),
    // What tests and the benchmark add to the rehearsal's test bed: keepalived's configuration, floods, forged packets.
    .target(
      name: "TestbedTools",
      dependencies: ["Rehearsal", "ClusterConfiguration", "HostTools", "NetworkTypes", "CLinux", "CTestTools"],
      path: "Tests/Support/Testbed/Tools",
      swiftSettings: strict),
    // Faults of a holder, for the tests and for the benchmark.
    .target(
      name: "FaultTable", dependencies: ["TestbedTools", "Rehearsal", "HostTools", "NetworkTypes"],
      path: "Tests/Support/Testbed/Faults", swiftSettings: strict),
    // Failovers in numbers, beside keepalived's: `Tests/Tools/benchmark/run`.
    program(
      "benchmark", path: "Tests/Tools/benchmark", exclude: ["run"],
      [
        "FaultTable", "TestbedTools", "Rehearsal", "HostTools", "NetworkTypes", "ControlAPI", "FailoverSimulation",
        "TextOutput", argumentParser,
      ]),

    // Simulated runs that chance draws: the tests look at some, `Tests/Tools/explore/run` at any number.
    .target(
      name: "SimulatedScenarios",
      dependencies: ["FailoverSimulation", "FailoverNode", "VRRPWire", "VRRP", "NetworkTypes"],
      path: "Tests/Support/SimulatedScenarios", swiftSettings: strict + optimized),
    program(
      "explore", path: "Tests/Tools/explore", exclude: ["run"], ["SimulatedScenarios", "FailoverSimulation", "CLinux"]),

    // Pictures for the documentation, of transcripts of simulated runs: `Packaging/documentation`.
    program("draw", path: "Tests/Tools/draw", ["Rehearsal"]),

    // Three nodes and what they say to each other.
    .target(
      name: "ProtocolFixtures", dependencies: ["VRRP", "NetworkTypes"], path: "Tests/Support/ProtocolFixtures",
      swiftSettings: strict),
    // What must hold for any input from outside.
    .target(
      name: "FuzzTargets",
      dependencies: [
        "VRRPWire", "VRRP", "NetworkTypes", "ClusterConfiguration", "VIPDaemon", "ControlAPI", "TextOutput", logging,
      ],
      path: "Tests/Support/FuzzTargets", exclude: ["Corpus"], swiftSettings: strict),

    // Pure modules.
    tests("TextOutputTests", ["TextOutput"]),
    tests("NetworkTypesTests", ["NetworkTypes"]),
    tests("VRRPTests", ["ProtocolFixtures", "VRRP", "NetworkTypes"]),
    tests(
      "FailoverNodeTests",
      ["FailoverNode", "FailoverSimulation", "ProtocolFixtures", "VRRPWire", "VRRP", "NetworkTypes"]),
    tests("VRRPWireTests", ["VRRPWire", "VRRP", "NetworkTypes"]),
    tests(
      "ClusterConfigurationTests", ["ClusterConfiguration", "VRRP", "NetworkTypes", "TextOutput"],
      exclude: ["Fixtures"]),
    tests("KeepalivedConversionTests", ["KeepalivedConversion", "ClusterConfiguration", "VRRP", "NetworkTypes"]),
    tests(
      "FailoverSimulationTests",
      [
        "SimulatedScenarios", "FailoverSimulation", "FailoverNode", "ClusterConfiguration", "VRRPWire", "VRRP",
        "NetworkTypes",
      ],
      exclude: ["Scenarios"]),
    // The host, in namespaces of the tests' own.
    tests(
      "HealthProbesTests",
      [
        "HealthProbes", "HTTPClient", "ClusterConfiguration", "HostTools", "NetworkTypes", "TextOutput", "CLinux",
        "CLibssl",
      ] + nio),
    tests("LinuxNetworkTests", ["LinuxNetwork", "NetworkTypes", "CLinux", "CLibcap"]),
    tests("ControlAPITests", ["ControlAPI", "VRRP", "TextOutput"]),
    tests(
      "DiagnosisTests",
      ["Diagnosis", "ClusterConfiguration", "VRRPWire", "VRRP", "NetworkTypes", "ControlAPI"]),
    tests(
      "VIPDaemonTests",
      [
        "VIPDaemon", "FailoverNode", "VRRPWire", "VRRP", "NetworkTypes", "ClusterConfiguration", "ControlAPI",
        "HealthProbes", "HostTools", "TextOutput", logging,
      ]
        + nio),
    tests("FuzzTargetsTests", ["FuzzTargets"]),
    tests(
      "VipctlTests",
      [
        "vipctl", "ClusterConfiguration", "ControlAPI", "HTTPClient", "HostTools", "TextOutput",
        "VIPDaemon", "CLinux", logging,
      ]
        + nio),
    // Three real daemons, real traffic, real faults.
    tests(
      "SystemTests",
      [
        "FaultTable", "TestbedTools", "Rehearsal", "VRRPWire", "VRRP", "HostTools", "NetworkTypes", "ControlAPI",
        "TextOutput",
      ]),
    // What is installed, on hosts that run systemd.
    tests("PackageTests", ["TestbedTools", "Rehearsal", "ControlAPI", "VRRP", "TextOutput"], exclude: ["image"]),
  ]
)

// Other builds leave the fuzzer out, because it needs libFuzzer. It uses the same targets as they do, so a change cannot break it
// unnoticed.
if isFuzzed {
  package.targets.append(
    program(
      "fuzz", path: "Tests/Tools/fuzz", exclude: ["run"], ["FuzzTargets"],
      // The linker named gold cannot link libFuzzer.
      linker: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])]))
}

let places: [String: (path: String, exclude: [String])] = [
  "VRRPWire": ("Sources/VRRP/Packets", []),
  "FailoverNode": ("Sources/Failover", []),
  "FailoverSimulation": ("Sources/Simulator", []),
  "ClusterConfiguration": ("Sources/Configuration", []),
  "HealthProbes": ("Sources/HealthChecks", ["HTTPClient"]),
  "HTTPClient": ("Sources/HealthChecks/HTTPClient", []),
  "VIPDaemon": ("Sources/Daemon", []),
  "Diagnosis": ("Sources/vipctl/Doctor", []),
  "KeepalivedConversion": ("Sources/vipctl/Convert", []),
  "TextOutput": ("Sources/Support/TextOutput", []),
  "NetworkTypes": ("Sources/Support/NetworkTypes", []),
  "HostTools": ("Sources/Support/HostTools", []),
  "CLibcap": ("Sources/CLibraries/CLibcap", []),
  "CLibnl": ("Sources/CLibraries/CLibnl", []),
  "CLibssl": ("Sources/CLibraries/CLibssl", []),
  "CLibyaml": ("Sources/CLibraries/CLibyaml", []),
  "CLinux": ("Sources/CLibraries/CLinux", []),
  "VRRP": ("Sources/VRRP", ["Packets"]),
  "vipctl": ("Sources/vipctl", ["Doctor", "Convert"]),
  "FailoverSimulationTests": ("Tests/Simulation", []),
  "SystemTests": ("Tests/System", []),
  "PackageTests": ("Tests/Packages", []),
  "TextOutputTests": ("Tests/Unit/TextOutputTests", []),
  "NetworkTypesTests": ("Tests/Unit/NetworkTypesTests", []),
  "VRRPTests": ("Tests/Unit/VRRPTests", ["Packets"]),
  "VRRPWireTests": ("Tests/Unit/VRRPTests/Packets", []),
  "FailoverNodeTests": ("Tests/Unit/FailoverTests", []),
  "ClusterConfigurationTests": ("Tests/Unit/ConfigurationTests", []),
  "KeepalivedConversionTests": ("Tests/Unit/ConvertTests", []),
  "HealthProbesTests": ("Tests/Unit/HealthChecksTests", []),
  "LinuxNetworkTests": ("Tests/Unit/LinuxNetworkTests", []),
  "ControlAPITests": ("Tests/Unit/ControlAPITests", []),
  "VIPDaemonTests": ("Tests/Unit/DaemonTests", []),
  "FuzzTargetsTests": ("Tests/Unit/FuzzTargetsTests", []),
  "VipctlTests": ("Tests/Unit/VipctlTests", ["Doctor"]),
  "DiagnosisTests": ("Tests/Unit/VipctlTests/Doctor", []),
  "Rehearsal": ("Tests/Support/Testbed", ["Tools", "Faults"]),
]
for target in package.targets {
  guard let place = places[target.name] else { continue }
  target.path = place.path
  target.exclude += place.exclude
}
