import FoundationEssentials
import HostTools
import Repository
import RouterTypes
import TestTraits
import Testing

@testable import ControlTool
@testable import Daemon
@testable import ProblemTypes
@testable import Status

/// The pages and pictures that programs generate. They are committed, so that they can be read without a build. After a
/// change:
///
///   RECORD=1 Tests/run GeneratedPageTests
@Suite(.usesRealTime) struct GeneratedPageTests {
  @Test("The cluster file's reference page is up to date")
  func clusterFile() async throws {
    try await expectCurrent("reference/ClusterFile.md", output(of: "vipctl", "explain", "--document", "markdown"))
  }

  @Test("The page of commands is up to date")
  func commands() async throws {
    var page = CommandsPage()
    page.add("vipd", help: try await output(of: "vipd", "--help"))
    page.add("vipctl", help: try await output(of: "vipctl", "--help"))
    for command in Vipctl.configuration.groupedSubcommands.flatMap({ group in group.subcommands }) {
      let name = try #require(command.configuration.commandName)
      page.add("vipctl \(name)", help: try await output(of: "vipctl", "help", name))
    }
    try expectCurrent("reference/Commands.md", page.markdown)
  }

  @Test("The page of metrics is up to date and complete")
  func metrics() throws {
    let routerLabels = "virtual_router, family, vrid, interface"
    var page = """
      # Metrics

      What `GET /metrics` returns, for Prometheus. A metric is left out while it has no sample. This page is generated from the daemon.

      A name that ends in `_total` is a counter, a metric with the label `le` is a histogram, and all others are gauges.
      ROUTER stands for the labels `\(routerLabels)`.

      | metric | meaning |
      |---|---|

      """
    let text = PrometheusMetrics.text(for: .withEveryMetric)
    for metric in text.matches(of: /# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)/) {
      let (_, name, meaning, type, sample) = metric.output
      let labels: [String] = sample.matches(of: /[{,](\w+)="/).map { label in String(label.output.1) }
      let isCounter = name.hasSuffix("_total")
      let isHistogram = labels.contains("le")
      #expect((type == "counter") == isCounter, "\(name)")
      #expect((type == "histogram") == isHistogram, "\(name)")
      let labelList = labels.joined(separator: ", ").replacing(routerLabels, with: "ROUTER")
      let series = labels.isEmpty ? String(name) : "\(name){\(labelList)}"
      page += "| `\(series)` | \(meaning) |\n"
    }
    try expectCurrent("reference/Metrics.md", page)

    let source = "\(Repository.root)/Sources/Core/Status/Metrics/PrometheusMetrics.swift"
    let calls = try String(contentsOfFile: source, encoding: .utf8).matches(of: /page\.\w+\(\s*"(\w+)"/)
    #expect(!calls.isEmpty, "the pattern no longer finds the metrics in the source")
    for call in calls {
      let isListed = page.contains("`vipd_\(call.output.1)`") || page.contains("`vipd_\(call.output.1){")
      #expect(isListed, "NodeStatus.withEveryMetric has no sample of \(call.output.1)")
    }
  }

  @Test("The page of problems is up to date")
  func problems() throws {
    var page = """
      # Problems

      Each problem in the status has a kind: `summary.problems[].kind` in the JSON, and the label `kind` of the metric `vipd_problem`. The status adds the cause and a remedy. A release may add kinds. This page is generated from the daemon.

      Some kinds read alike. `failed_hook` is about a hook that is retried, and `failed_script` about one that runs once. `no_holder` is about a virtual router, and `orphaned_address` about an address that the holder's file lacks. `several_holders` follows from the nodes' reports, and `split_brain` from one node's own observation.

      | kind | the status says | why it matters |
      |---|---|---|

      """
    for kind in Problem.Kind.catalog.sorted(by: { $0.rawValue < $1.rawValue }) {
      let terms = Problem.Terms(
        of: Problem(kind, node: "NODE", address: "ADDRESS", ""), on: [], addresses: nil, unanswered: nil)
      page += "| `\(kind.rawValue)` | \(kind.headline(terms)) | \(kind.consequence) |\n"
    }
    try expectCurrent("reference/Problems.md", page)
  }

  /// A part of a scenario's transcript.
  struct Picture: Sendable {
    var name: String
    var seconds: ClosedRange<Double>
  }

  @Test(
    "Each picture matches its scenario's transcript",
    arguments: [
      Picture(name: "holder-crash", seconds: 19...38),
      Picture(name: "flapping-proxy", seconds: 17...59),
      Picture(name: "tracker-failure", seconds: 19...23),
      Picture(name: "planned-stop", seconds: 19...23),
      Picture(name: "freeze", seconds: 19...25),
      Picture(name: "killed-and-restarted", seconds: 19...24),
      Picture(name: "partition", seconds: 19...29),
      Picture(name: "one-way", seconds: 19...28),
      Picture(name: "firewall", seconds: 19...29),
    ])
  func picture(_ picture: Picture) async throws {
    let scenario = "\(Repository.root)/Tests/Simulation/Scenarios/picture-\(picture.name).txt"
    let drawing = try await output(
      of: "draw", scenario, "\(picture.seconds.lowerBound)", "\(picture.seconds.upperBound)")
    try expectCurrent("pictures/\(picture.name).svg", drawing)
  }

  private func output(of program: String, _ arguments: String...) async throws -> String {
    let process = try Spawned(String(vipctlPath.dropLast("vipctl".count)) + program, arguments)
    try #require(await process.exitCode() == 0, "\(program) \(arguments)")
    return try await process.output { _ in false }
  }

  private func expectCurrent(_ name: String, _ text: String) throws {
    let path = "\(Repository.root)/Packaging/Documentation/\(name)"
    if Repository.isRecording { try text.write(toFile: path, atomically: true, encoding: .utf8) }
    let isCurrent = try String(contentsOfFile: path, encoding: .utf8) == text
    #expect(isCurrent, "\(name) is out of date: RECORD=1 Tests/run GeneratedPageTests")
  }
}

extension NodeStatus {
  fileprivate static var withEveryMetric: NodeStatus {
    var status = failedOver
    status.strays = StrayStatus(discarded: ["ttl": 0], unexamined: 0, malformedClaims: ["length": 0])
    status.hooks = [
      HookStatus("ingress", role: "backup", .init(failure: "exit status 1"), since: .zero)
    ]
    status.addressConflicts = [
      AddressConflictStatus(address: "", hardwareAddress: "", interface: "", since: .zero, lastHeard: .zero, claims: 1)
    ]
    status.virtualRouters[0].oneWayLinks = [OneWayLinkStatus(from: "swarm2", to: "swarm1")]
    (status.trackers[0].checks, status.trackers[0].timeouts) = (1, 0)
    (status.peers[0].protocolVersion, status.peers[0].interval) = (3, .seconds(1))
    status.nodes = [ClusterNodeStatus(node: "swarm2", lastReport: .zero, alive: true)]
    status = status.summarized
    status.summary.addresses[0].outsideView = OutsideView(
      nodes: ["swarm2": Reachability(result: .reachable)], hasSucceeded: true)
    return status
  }
}
