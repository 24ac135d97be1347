import ArgumentParser
import HostTools
import NetworkTypes
import Status
import TextOutput

/// vipctl move: puts addresses on a certain node.
struct MoveCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "move",
    abstract: "Move addresses to a node, which keeps them until it fails.",
    discussion: """
      Works on any node. The old holder serves until the new one does. The addresses stay there, regardless of the other nodes' \
      priorities, until that node fails, or until `vipctl resume` there. With `verify` in the cluster file, this reports \
      whether the new holder responds, and exits with 1 if it does not. It also exits with 1 if an address has left \
      the node again, and refuses a node about whose closed port or lost IP packets `vipctl status` warns.
      """)

  @Argument(help: "The node's name in the cluster file.")
  var node: String

  @Argument(help: "Only these addresses, or virtual routers. Default: all.")
  var addresses: [String] = []

  @OptionGroup var daemon: DaemonOptions

  func validate() throws {
    for word in [node] + addresses where !word.allSatisfy(Self.isAllowedInArgument) {
      throw ValidationError("\(word): give a node's name, and then addresses such as 10.0.10.39")
    }
  }

  private static func isAllowedInArgument(_ character: Character) -> Bool {
    guard character.isASCII else { return false }
    return character.isLetter || character.isNumber || "._-:".contains(character)
  }

  func run() async throws {
    let before = try await daemon.client.status()
    do {
      Terminal.write(printable(try await daemon.client.move(addresses, to: node)) + "\n")
    } catch {
      guard let hint = before.resumeHint(for: node) else { throw error }
      Terminal.report("\(error)")
      Terminal.report(hint)
      throw ExitCode.failure
    }
    let requested = before.clusterSummary.addresses.filter { isRequested($0, in: before) }
    let moved = requested.filter { $0.holders != [node] }
    try await NewHolderCheck(client: daemon.client, moved: moved, remedy: "move it to another node").run()
    try await requireOnTarget(requested.map(\.virtualRouter))
  }

  /// Whether the arguments mean this virtual router. Without addresses, they mean all in which the target participates.
  private func isRequested(_ router: AddressSummary, in status: NodeStatus) -> Bool {
    guard addresses.isEmpty else {
      // The summary leaves out link-local addresses.
      let configured = status.virtualRouters.filter { $0.name == router.virtualRouter }.flatMap(\.addresses)
      let ips = configured.compactMap { InterfaceAddress($0.address)?.ip }
      return addresses.contains { word in
        word == router.virtualRouter || ips.contains { $0 == IPAddress(word) }
      }
    }
    guard let report = status.nodes?.first(where: { $0.node == node })?.report else { return true }
    return report.virtualRouters.contains { $0.name == router.virtualRouter }
  }

  /// Throws if an address has left the target again, so that `vipctl move NODE && reboot` does not reboot its holder.
  private func requireOnTarget(_ routers: [String]) async throws {
    let present = try await daemon.client.status().clusterSummary.addresses
    for address in present where routers.contains(address.virtualRouter) && !address.holders.contains(node) {
      let holder = address.holders.first ?? "no node"
      throw CommandFailure(
        printable("\(address.title) has left \(node) again, and \(holder) holds it (`vipctl history` says why)"))
    }
  }
}
