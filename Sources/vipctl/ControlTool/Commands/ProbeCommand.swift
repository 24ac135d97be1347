import ArgumentParser
import HostTools
import Status

/// vipctl probe: one line and an exit code for Nagios, Icinga, and other systems that run monitoring plugins.
struct ProbeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "probe",
    abstract: "Check the cluster like a monitoring plugin: one line, and an exit code.",
    discussion: """
      0 OK        no problem is known; the line says what was checked
      1 WARNING   no address is known to fail, but there is a problem
      2 CRITICAL  an address fails or has two holders, or vipd does not respond
      3 UNKNOWN   usage error, no access, not vipd's response, or a node is starting
      """)

  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    let result: ProbeResult
    do throws(ClientFailure) {
      result = ProbeResult(try await daemon.settledStatus())
    } catch {
      result = ProbeResult(error)
    }
    Terminal.write(result.line + "\n")
    throw ExitCode(result.level.rawValue)
  }
}
