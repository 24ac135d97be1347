import ArgumentParser
import Glibc
import HostTools
import SystemPackage
import TextOutput

/// vipctl keygen: makes the cluster key.
struct KeygenCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "keygen",
    abstract: "Generate the key that authenticates the nodes of a cluster.",
    discussion: """
      Run this once, on one node, and then apply the cluster file, which copies the key too. Only the user vipd can read the file. An \
      existing file is never replaced.
      """)

  @Option(
    name: .shortAndLong, help: ArgumentHelp("Where to write the key, or - for standard output.", valueName: "path"))
  var output = KeyLocation.standardPath

  func run() throws {
    let key = NewFile.clusterKey()
    guard output != "-" else { return Terminal.write(String(decoding: key.contents, as: UTF8.self)) }
    if output == KeyLocation.standardPath { NewFile.makeDirectory("/etc/vipd") }
    do {
      try key.write(to: output)
    } catch let error as Errno {
      throw failure(error.rawValue)
    }
    Terminal.write(
      """
      \(printable(output)): a new cluster key
      `vipctl apply` copies \(KeyLocation.standardPath) to the nodes that have no key.

      """)
  }

  private func failure(_ code: CInt) -> CommandFailure {
    switch code {
    case EEXIST:
      CommandFailure("\(output): already exists, left unchanged (`vipctl keygen --output -` prints a new key)")
    case EACCES: CommandFailure("\(output): \(systemError(code)) (run this as root)")
    default: CommandFailure("\(output): \(systemError(code))")
    }
  }
}
