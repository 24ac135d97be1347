import ArgumentParser
import Configuration
import ConfigurationFiles

/// The options that `vipctl apply` and `vipctl edit` share.
struct ApplyOptions: ParsableArguments {
  @Flag(help: "Apply a file that a node refuses, and keep it if an address or a hook fails.")
  var force: Bool = false

  @Option(help: ArgumentHelp("The login on the other nodes. Default: as in your ssh configuration.", valueName: "name"))
  var user: String?

  @Option(help: ArgumentHelp("Leave out a node that is down. Can be repeated.", valueName: "node"))
  var skip: [String] = []

  @Option(help: ArgumentHelp("Wait this long for each step to settle. \(TimeSpan.examples)", valueName: "time"))
  var timeout = TimeSpan(.seconds(30))

  @Option(help: "The path of the cluster file on the nodes.")
  var path: String = ClusterFile.standardPath

  func validate() throws {
    guard path.hasPrefix("/") else { throw ValidationError("--path must be absolute") }
  }
}
