import HostTools
import NetworkTypes

/// The packets on a node's interface, recorded by tcpdump and decoded by tshark, which are independent of vipd.
public final class Capture: Sendable {
  private let node: TestbedNode
  private let process: NodeProcess
  private let path: String

  /// Starts a recording.
  ///
  /// - Parameter filter: in the syntax of pcap-filter(7).
  public init(on node: TestbedNode, interface: String = "eth0", _ filter: String) async throws {
    self.node = node
    try node.require("mkdir", ["-p", "/run/capture"])
    path = "/run/capture/\(interface)-\(Instant.now().sinceBoot.components.attoseconds).pcap"
    // Write each packet immediately. Packets in a buffer would be lost at the end of the recording. The kernel's buffer holds
    // what hundreds of virtual routers send at once: 20,000 KiB for packets of at most 2,048 bytes.
    let buffer = ["--immediate-mode", "-U", "-B", "20000", "-s", "2048"]
    let options = buffer + ["-n", "-Z", "root", "-i", interface, "-w", path]
    process = try node.spawn("tcpdump", options + [filter])
    try await eventually("tcpdump records on \(node.name)") { [process] in
      guard process.isRunning else {
        throw TestbedError("tcpdump", cause: process.log)
      }
      return process.log.contains("listening on")
    }
  }

  public func stop() async throws {
    process.terminate()
    try await process.wait()
  }

  /// The fields of all packets that a display filter selects, in order. Works only while the node is up. If a packet has a field
  /// several times, the values are separated by commas.
  ///
  /// Without advertisements on the direct path: a node asks for them whenever the machine was too busy for a moment.
  public func fields(_ names: [String], of filter: String, preferences: [String] = []) throws -> [[String: String]] {
    let filter = "(\(filter)) && !(ip.dst == 224.0.0.0) && !(ipv6.dst == ff02::)"
    let arguments =
      preferences.flatMap { ["-o", $0] } + ["-Y", filter, "-T", "fields", "-E", "separator=|"]
      + names.flatMap { ["-e", $0] }
    return try tshark(arguments).split(separator: "\n").map { line in
      let values = line.split(separator: "|", omittingEmptySubsequences: false).map(String.init)
      return Dictionary(zip(names, values), uniquingKeysWith: { first, _ in first })
    }
  }

  /// Waits until this many packets that match a display filter have been recorded.
  public func wait(for count: Int, of filter: String) async throws {
    try await eventually(within: .seconds(20), "\(count) packets of \(filter)") {
      (try? fields(["frame.number"], of: filter).count) ?? 0 >= count
    }
  }

  private func tshark(_ arguments: [String]) throws -> String {
    // tshark prints a warning on standard error if it runs as root.
    let result = try node.run("sh", ["-c", "exec tshark -n -r \"$@\" 2>/run/capture/errors", "sh", path] + arguments)
    let errors = try node.run("cat", ["/run/capture/errors"]).output
    guard result.status.isSuccess else {
      throw TestbedError("tshark \(arguments)", cause: "\(result.status): \(errors)")
    }
    return result.output
  }
}
