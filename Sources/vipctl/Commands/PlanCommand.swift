// vipctl plan: predicts what each failure does to the addresses. Needs neither privileges nor a running vipd.

import ArgumentParser
import Configuration
import Glibc
import HostTools
import Plan
import TextOutput

struct PlanCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "plan",
    abstract: "Predict each failure: where every address moves, and how long no node holds it.",
    discussion: """
      Calculates every fault on every node with the rule by which vipd chooses a successor, and with VRRP's timers. Times \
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

  @Option(help: ArgumentHelp("Show only faults on this node. Can be repeated.", valueName: "name"))
  var node: [String] = []

  @Option(help: ArgumentHelp("Show only this virtual router. Can be repeated.", valueName: "name"))
  var virtualRouter: [String] = []

  @Flag(help: "Print a JSON object.")
  var json = false

  @OptionGroup var color: ColorOptions

  func run() throws {
    let configuration = try ClusterConfiguration.read(file, color.style, invalid: ExitCode(2))
    let nodes = try selection(node, of: "node", from: configuration.nodes.map(\.name), in: file)
    let routers = try selection(
      virtualRouter, of: "virtual router", from: configuration.virtualRouters.map(\.name), in: file)
    let plan = FailoverPlan(of: configuration, routers: routers, nodes: nodes)
    let page = PlanPage(plan: plan, fileName: file, width: Terminal.columns, style: color.style)
    Terminal.write(json ? try JSON.document(plan.document) : page.text)
    if plan.warningCount > 0 { throw ExitCode.failure }
  }
}
