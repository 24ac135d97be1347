import ArgumentParser
import ControlAPI
import HostTools
import Status
import TextOutput

/// vipctl move: puts addresses on a certain node.
struct MoveCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "move",
    abstract: "Move addresses to a node, which keeps them until it fails.",
    discussion: """
      Moves whole virtual routers. Works on any node, except one without a link or with a forced drain. The old holder serves until the new one does. \
      The addresses stay there until that node fails, a weight file outranks it, or you run `vipctl resume` there. Like \
      `drain`, it lets that node repeat its health checks first, and refuses it if it is not ready.

      With `verify`, this reports whether the new holder responds, and exits with 1 if it does not, unless `verify` has never succeeded. \
      It also exits with 1 if an address has left the node again.
      """)

  @Argument(help: "The node's name in the cluster file.")
  var node: String

  @Argument(help: "The virtual routers, by name or address. Default: all that both nodes are in.")
  var addresses: [String] = []

  @OptionGroup var daemon: DaemonCommandOptions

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
    let request = HandoverRequest(
      client: daemon.client, send: { _ in try await daemon.client.move(addresses, to: node) },
      hints: { status in [status.resumeHint(for: node)].compactMap(\.self) })
    let success: HandoverRequest.Success = try await request.run(from: daemon.client.status())
    Terminal.write(printable(success.confirmation.message) + "\n")
    let chosen = success.confirmation.virtualRouters ?? []
    var moved = success.before.summary.addresses.filter { chosen.contains($0.virtualRouter) }
    // An address that is already there is tested too, or the repetition of a failed move would succeed.
    for index in moved.indices where moved[index].holders == [node] { moved[index].holders = [] }
    if let failure = try await NewHolderCheck(client: daemon.client, moved: moved, acceptsAnyHolder: false).run() {
      throw CommandFailure(printable("\(failure.cause) (if clients cannot either, move it to another node)"))
    }
    try await requireOnTarget(chosen)
  }

  /// Throws if an address has left the target again, so that `vipctl move NODE && reboot` does not reboot its holder.
  private func requireOnTarget(_ routers: [String]) async throws {
    let present = try await daemon.client.status().summary.addresses
    for address in present where routers.contains(address.virtualRouter) && !address.holders.contains(node) {
      let holder = address.holders.first ?? "no node"
      throw CommandFailure(
        printable("\(address.title) has left \(node) again, and \(holder) holds it (`vipctl history` says why)"))
    }
  }
}
