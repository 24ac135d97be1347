import ArgumentParser
import Configuration
import Doctor
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import SystemPackage
import TextOutput

/// vipctl init: writes a first cluster file and the cluster key, and prints the remaining steps.
struct InitCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "init",
    abstract: "Create an initial cluster file and the cluster key.",
    discussion: """
      Run this once, on one node. It prints the firewall rules for this host, and the commands that copy both files \
      to the other nodes. It never overwrites a file, and changes nothing else. Only root and the group vipd can read the cluster file.

      Example: vipctl init 192.168.20.10/24 --nodes web1=192.168.20.11,web2=192.168.20.12 --check https://www.example.com/ --check tcp=443

      Give one URL for each site that matters, as a browser shows it after all redirects. Each node sends the request \
      to its own server. Without HTTPS, write http:// and tcp=80. In the file, add \
      `verify: false` to a check for a self-signed certificate, a private authority, or a CDN's origin certificate. Add `body` if a broken site can answer with 200 or a redirect.
      """)

  private static let standardDirectory = "/etc/vipd"

  @Argument(help: "The virtual address, with the prefix length of its network.")
  var address: String

  @Option(
    help: ArgumentHelp(
      "The hosts in order of preference, separated by commas. Names are optional.", valueName: "name=address"))
  var nodes: [String]

  @Option(
    help:
      "A health check for the holder: a URL, tcp=PORT, process=NAME, unit=NAME, script=PATH, or docker=SERVICE of a Swarm. Can be repeated.",
    transform: CheckArgument.init)
  var check: [CheckArgument] = []

  @Option(
    help: ArgumentHelp(
      "Write the checks and settings for Traefik on Swarm managers. `docker service ls` shows the service's name.",
      valueName: "service"))
  var traefik: String?

  @Flag(
    help: """
      Let open connections survive a planned move, and replace a dead host within a second. Not for databases, or \
      for networks that filter source addresses, as most clouds do.
      """)
  var keepConnections = false

  @Option(help: ArgumentHelp("The cluster's name.", valueName: "name"))
  var cluster = "vipd"

  @Option(help: "Where to write vipd.yaml and key.", completion: .directory)
  var directory = standardDirectory

  private var filePath: String { "\(directory)/vipd.yaml" }
  private var keyPath: String { "\(directory)/key" }

  func validate() throws {
    guard traefik == nil || check.isEmpty else {
      throw ValidationError("--traefik writes its own checks (leave out --check, and add more checks to the file)")
    }
  }

  func run() async throws {
    let (file, configuration) = try validFile()
    let loginNotes: [String] = try await tryHTTPChecks(of: file)
    try writeFiles(file)
    let paragraphs = [siteNotes, loginNotes, verifyNotes(for: file), timingNotes(for: file)]
    for paragraph in paragraphs where !paragraph.isEmpty {
      Terminal.write("\n" + paragraph.joined(separator: "\n") + "\n")
    }
    Terminal.write(await remainingSteps(for: file.nodes))
    noteIfThisHostIsMissing(from: file.nodes.map(\.address))
    // Only a warning, because the address may be about to move into the cluster. Without root, `apply` still finds it.
    for finding in (try? FirstStart(with: configuration)?.addressesInUse()) ?? [] {
      Terminal.report("warning: \(finding); a start of vipd with \(filePath) would take it from that host")
    }
  }

  /// Only a note, because a workstation may be in the nodes' network too.
  private func noteIfThisHostIsMissing(from nodes: [IPAddress]) {
    let own: [InterfaceAddress] = HostInterface.all().flatMap(\.addresses).filter { !$0.ip.isLoopback }
    guard !own.contains(where: { nodes.contains($0.ip) }),
      let neighbor = own.first(where: { $0.showsNetwork && nodes.contains(where: $0.network(contains:)) })
    else { return }
    Terminal.report("note: this host (\(neighbor.ip)) is not one of the nodes (if it should be, add it to \(filePath))")
  }

  private func validFile() throws -> (StarterFile, ClusterConfiguration) {
    guard let virtualAddress = InterfaceAddress(address) else {
      let hint: String = (TypingMistake.hint(for: address) ?? AddressSlip.hint(for: address)).map { " (\($0))" } ?? ""
      throw CommandFailure(
        "\(printable(address)): not an address with its prefix length, such as 192.168.20.10/24\(hint)")
    }
    let entries = nodes.joined(separator: ",").split { $0 == "," || $0.isWhitespace }
    let hosts = try entries.map(NodeArgument.init)
    let file = StarterFile(
      cluster: cluster, address: virtualAddress, nodes: hosts, checks: check, traefikService: traefik,
      keepsConnections: keepConnections)
    let outcome = ClusterFile.parse(text: file.text, fileName: filePath)
    for diagnostic in outcome.diagnostics {
      let hint = diagnostic.hint.map { " (\($0))" } ?? ""
      Terminal.report(printable(diagnostic.message + hint))
    }
    guard let configuration = outcome.configuration else { throw CommandFailure("nothing was written") }
    try refuseChecks(in: configuration, ofOneAmong: hosts)
    return (file, configuration)
  }

  /// A check of one node's address has the same result on all nodes, so it could never move the virtual address.
  private func refuseChecks(in configuration: ClusterConfiguration, ofOneAmong nodes: [NodeArgument]) throws {
    let checkedAddresses = configuration.trackers.compactMap(\.kind.target).compactMap { IPAddress($0.host) }
    guard let node = nodes.first(where: { checkedAddresses.contains($0.address) }) else { return }
    throw CommandFailure("--check: every node would check \(node.name), and not its own service (write 127.0.0.1)")
  }

  private func writeFiles(_ file: StarterFile) throws {
    NewFile.makeDirectory(directory)
    guard try create(.clusterFile(Array(file.text.utf8)), at: filePath) else {
      throw CommandFailure("\(filePath): already exists, left unchanged (edit it, or choose another --directory)")
    }
    Terminal.write("\(filePath): a new cluster file\n")
    let isKeyNew = try create(.clusterKey(), at: keyPath)
    Terminal.write("\(keyPath): \(isKeyNew ? "a new cluster key" : "already exists, left unchanged")\n")
  }

  /// - Returns: False if there is such a file already.
  private func create(_ file: NewFile, at path: String) throws -> Bool {
    do {
      try file.write(to: path)
      return true
    } catch Errno.fileExists {
      return false
    } catch let error as Errno {
      let remedy = error == .permissionDenied ? " (run this as root)" : ""
      throw CommandFailure("\(path): \(systemError(error.rawValue))\(remedy)")
    }
  }

  // MARK: What the file does

  private var siteNotes: [String] {
    let names = check.compactMap(\.siteName).uniqued
    let limit = "A check of another host, such as a gateway, needs its address instead of a name."
    return names.isEmpty ? [] : ["Each node asks its own server for \(names.inWords).", limit]
  }

  /// Sends each check of this host's own server once. A server that does not run yet is left to the doctor.
  ///
  /// - Returns: The notes about checks that meet a login.
  /// - Throws: If a check would pass on a redirect, which the proxy sends without asking the application.
  private func tryHTTPChecks(of file: StarterFile) async throws -> [String] {
    var notes: [String] = []
    for argument in check {
      guard let url = argument.http?.url, let request = argument.request(family: file.address.family),
        request.service.isLoopback
      else { continue }
      switch await request.blindSpotOfPlainURL(within: .seconds(5)) {
      case .redirect(let destination):
        let cause: String = "\(url) redirects to \(destination.url), also while the site is down"
        throw CommandFailure(printable("nothing was written: \(cause) (use --check \(destination.url.shellWord))"))
      case .login: notes.append("\(url) asks for a login (HTTP status 401).")
      case nil: break
      }
    }
    let limit = "If a proxy such as nginx sends that prompt, the check cannot see the application behind it:"
    return notes.isEmpty ? [] : notes + [limit, "\(TrackerReport.loginAdvice)."]
  }

  /// These name no firewall rule for the port, because a rule for only the nodes would hide an outage from `verify`.
  private func verifyNotes(for file: StarterFile) -> [String] {
    guard let port = file.verifiedPort else {
      let limit =
        "The file has no `verify`, so vipd will not notice if clients cannot reach the holder, for example after a wrong firewall rule."
      return !file.canVerify
        ? [limit] : [limit, "To cover that, enable `verify` with the TCP port that your clients use."]
    }
    let caveat =
      "Change or remove `verify` if they are not allowed to (an allow-list, `ufw limit`), or if clients use another port."
    guard file.failsOver else {
      return [
        "With `verify`, the nodes connect to port \(port) on the virtual address, as clients do.", caveat,
        "The nodes are not in that address's subnet, so vipd only reports an unreachable holder, and does not fail over.",
      ]
    }
    return [
      "With `verify`, the nodes connect to port \(port) on the virtual address and on each other's own addresses, as clients do.",
      caveat,
    ]
  }

  private func timingNotes(for file: StarterFile) -> [String] {
    guard file.nodes.count >= 2 else { return [] }
    var notes: [String] = []
    if check.contains(where: \.requestsPage) {
      notes.append("A site's check waits 5 s, to tolerate a crowd, so a hung site is replaced after 10 to 11 s.")
    }
    let hasOtherHTTPCheck = check.contains { $0.kind == "http" && !$0.requestsPage }
    if traefik != nil || hasOtherHTTPCheck {
      let checks = notes.isEmpty ? "HTTP checks" : "The other HTTP checks"
      notes.append("\(checks) wait 2 s for a response, so a hung service is replaced after about 4.5 s.")
    }
    if traefik != nil, !keepConnections {
      notes += [
        "An update of Traefik breaks open connections, and a dead host is replaced after 3 s.",
        "To improve both, add the lines `connections: keep` and `interval: 300ms` to the virtual router, before you copy the file.",
        "Do not do that if your network filters source addresses, as most clouds do.",
      ]
    }
    return notes
  }

  // MARK: What is left to do

  private func remainingSteps(for nodes: [NodeArgument]) async -> String {
    let interfaces = HostInterface.all()
    let ownAddresses = interfaces.flatMap(\.addresses).map(\.ip)
    let addresses = nodes.map(\.address)
    // In another directory, the files are not in their place on this host either.
    let lacking = directory == Self.standardDirectory ? addresses.filter { !ownAddresses.contains($0) } : addresses

    var text = firewallStep(await FirewallOpening(for: addresses, among: interfaces))
    if !lacking.isEmpty {
      text += step(
        "Copy both files to the other nodes, after you have installed vipd there:",
        ["vipctl apply \(filePath.shellWord)"])
    }
    return text
      + step("On every node, check the host, and start vipd:", ["vipctl doctor", "systemctl enable --now vipd"])
      + step("From then on, change the file with `vipctl edit`, which tries each change on all nodes first.", [])
  }

  private func firewallStep(_ opening: FirewallOpening) -> String {
    let need = "Each node must accept IP protocol 112 and UDP port \(EnvelopeTransport.udpPort) from the others."
    guard !opening.commands.isEmpty else { return step("\(need) No firewall was found on this host.", []) }
    let lasting = opening.isTemporary ? ", and save the rules for the next boot" : ""
    return step("\(need) If this host's firewall drops them, run this\(lasting):", opening.commands)
  }

  private func step(_ sentence: String, _ commands: [String]) -> String {
    "\n\(sentence)\n" + commands.map { "  \($0)\n" }.joined()
  }
}
