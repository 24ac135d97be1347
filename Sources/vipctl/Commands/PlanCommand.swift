// vipctl plan: simulates what each failure does to the addresses. Needs neither privileges nor a running vipd.

import ArgumentParser
import Configuration
import Glibc
import HostTools
import Simulator
import TextOutput

struct PlanCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "plan",
    abstract: "Simulate each failure: where every address moves, and how long no node holds it.",
    discussion: """
      Simulates every fault on every node with vipd's own rules and messages, at twelve moments between two advertisements. Times \
      are a minimum and a maximum. "No holder for" is the time without a holder; "moves after" is the time from the fault to the \
      new holder, including its detection. A script that hangs is detected later, by its timeout. Needs no vipd and no privileges.

      It warns about faults after which no node holds the address, checks that can never move it, and successive failures that \
      leave it on an unhealthy node although a healthy one is available.

      Exit codes: 0 no warning; 1 a warning, or the file cannot be read; 2 the file is invalid; 64 wrong usage.
      """)

  @Argument(
    help: ArgumentHelp("The cluster file; - is standard input.", valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var file: String = ClusterFile.standardPath

  @Option(help: ArgumentHelp("Simulate only faults on this node. Can be repeated.", valueName: "name"))
  var node: [String] = []

  @Option(help: ArgumentHelp("Simulate only this virtual router. Can be repeated.", valueName: "name"))
  var virtualRouter: [String] = []

  @Flag(help: "Print a JSON object.")
  var json = false

  @OptionGroup var color: ColorOptions

  func run() throws {
    let configuration = try ClusterConfiguration.read(file, color.style, invalid: ExitCode(2))
    let nodes = try selection(node, of: "node", from: configuration.nodes.map(\.name), in: file)
    let routers = try selection(
      virtualRouter, of: "virtual router", from: configuration.virtualRouters.map(\.name), in: file)
    // If the simulation takes longer than a second, a terminal shows the current virtual router.
    let start = ContinuousClock.now
    let count = routers?.count ?? configuration.virtualRouters.count
    var number = 0
    var showsProgress = false
    let plan = FailoverPlan(of: configuration, routers: routers, nodes: nodes) { router in
      number += 1
      guard isatty(STDERR_FILENO) == 1, ContinuousClock.now - start > .seconds(1) else { return }
      Terminal.showProgress("virtual router \(number) of \(count): \(router)")
      showsProgress = true
    }
    if showsProgress { Terminal.showProgress("") }
    let page = PlanPage(plan: plan, fileName: file, width: Terminal.columns, style: color.style)
    Terminal.write(json ? try JSON.document(plan.document) : page.text)
    if plan.warningCount > 0 { throw ExitCode.failure }
  }
}
