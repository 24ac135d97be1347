import ArgumentParser
import HostTools
import TextOutput

/// vipctl move: puts addresses on a certain node.
struct MoveCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "move",
    abstract: "Move addresses to a node, which keeps them until it fails.",
    discussion: """
      Works on any node. The old holder serves until the new one does. The addresses stay there, regardless of the other nodes' \
      priorities, until that node fails, or until `vipctl resume` there. With `verify` in the cluster file, this reports \
      whether the new holder responds, and exits with 1 if it does not.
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
    // To find out what has moved, use the holder in this node's elections (`activeRouter`). The cluster summary shows a
    // new holder only later, when that holder's report arrives.
    let after = try await daemon.client.status()
    let possiblyOnTarget = after.virtualRouters.filter { router in
      let holder = router.activeRouter?.node
      return holder == nil || holder == node
    }
    let namesOnTarget = possiblyOnTarget.map(\.name)
    let moved = before.clusterSummary.addresses.filter { address in
      let wasOnTargetAlready = address.holders == [node]
      return namesOnTarget.contains(address.virtualRouter) && !wasOnTargetAlready
    }
    try await NewHolderCheck(client: daemon.client, moved: moved, remedy: "move it to another node").run()
  }
}
