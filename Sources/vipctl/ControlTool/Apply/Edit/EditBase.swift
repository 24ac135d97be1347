import Configuration
import NetworkTypes
import TextOutput

/// The file from which `vipctl edit` starts: the cluster's newest one, unless the admin chooses another.
///
/// One node's file leads to the others. It may be stale, so they are all reached before the editor opens.
struct EditBase {
  let contents: [UInt8]
  /// The digest of the file on each node that was reached.
  private(set) var digests: [String: String] = [:]
  /// Whether each of its nodes that was reached has this file and, if vipd runs there, has it in effect.
  private(set) var isEverywhere: Bool = true

  private typealias Host = (name: String, state: HostState)

  /// Leaves no node locked.
  ///
  /// - Parameter node: the host for ssh; nil for this host.
  init(startingAt node: String?, _ options: ApplyOptions, through fleet: Fleet) throws {
    let (first, ownFile): (Host, [UInt8]) = try Self.fetchFile(of: node, options, through: fleet)
    // An invalid file names no nodes. The plan shows theirs, once it is repaired.
    guard let file = Self.cluster(in: ownFile) else {
      contents = ownFile
      isEverywhere = false
      return
    }
    var survey: Survey = try Self.survey(for: file, options, through: fleet)
    var newest: ClusterConfiguration = file
    if let bytes = Self.versions(in: survey, besides: first).compactMap(\.contents).first {
      newest = Self.cluster(in: bytes) ?? file
    }
    // A stale file may have a node's old address.
    if !survey.failures.isEmpty, newest.nodes != file.nodes {
      survey = try Self.survey(for: newest, options, through: fleet)
    }
    try Self.confirmAbsences(in: survey, of: newest, fleet)
    contents = try Self.choose(among: Self.versions(in: survey, besides: first), fleet) ?? ownFile

    let members: [String] = (Self.cluster(in: contents) ?? file).nodes.map(\.name.rawValue)
    let digest: String = ClusterFile.digest(of: contents)
    for node in survey.nodes {
      let state: HostState = node.before
      digests[node.name] = state.digest
      let needsReload: Bool = state.daemon != nil && !state.isFileInEffect
      let isCurrent: Bool = state.digest == digest && !needsReload
      if members.contains(node.name), !isCurrent { isEverywhere = false }
    }
  }

  private static func survey(for file: ClusterConfiguration, _ options: ApplyOptions, through fleet: Fleet) throws
    -> Survey
  {
    defer { fleet.finish() }
    return try Survey(for: file, options, through: fleet)
  }

  /// The first host may be a workstation, and have the only file.
  private static func versions(in survey: Survey, besides first: Host) -> [FileVersion] {
    let nodes: [Host] = survey.nodes.map { ($0.name, $0.before) }
    let isShared: Bool = nodes.contains { $0.state.digest == first.state.digest }
    return FileVersion.all(on: isShared ? nodes : nodes + [first])
  }

  private static func cluster(in contents: [UInt8]) -> ClusterConfiguration? {
    ClusterFile.parse(bytes: contents, fileName: "").configuration
  }

  private static func fetchFile(of node: String?, _ options: ApplyOptions, through fleet: Fleet) throws
    -> (Host, [UInt8])
  {
    defer { fleet.finish() }
    let link: AgentLink = try fleet.start(AgentCommandLine(host: node, user: options.user))
    // No file says yet which address the node must have, so a prompt for the password shows the host's.
    let addresses: [IPAddress] = try fleet.awaitGreeting(from: link).filter { !$0.isLoopback && !$0.isLinkLocal }
      .sorted()
    let name: String =
      node.map { "\($0) (\(addresses.prefix(4).map(\.description).joined(separator: ", ")))" } ?? "this host"
    if let refusal = try fleet.becomeRoot([(name, link)])[name] { throw refusal }
    let state: HostState = try fleet.open(options.path, through: link)
    return ((node ?? name, state), try state.text ?? fleet.contents(from: link, for: .readFile))
  }

  /// Reports the nodes that cannot be used. The edit may be their cure, as by a new address, so the admin decides.
  private static func confirmAbsences(in survey: Survey, of file: ClusterConfiguration, _ fleet: Fleet) throws {
    let absent: [String] = file.nodes.map(\.name.rawValue).filter { survey.failures[$0] != nil }
    guard !absent.isEmpty else { return }
    for name in absent { fleet.console.say(survey.explanation(ofAbsent: name), about: [name]) }
    if survey.deniedNode != nil { fleet.console.say("No other node was tried, so they may have a newer file.") }
    fleet.console.say("A file that still needs \(absent.inWords) cannot be applied now.")
    guard try fleet.confirms("Edit anyway?") else { throw CommandFailure("no node was changed") }
  }

  /// Asks only if the files differ. Nil if no node has sent one.
  private static func choose(among versions: [FileVersion], _ fleet: Fleet) throws -> [UInt8]? {
    let readable: [FileVersion] = versions.filter { $0.contents != nil }
    guard versions.count > 1, let newest = readable.first, let newestFile = newest.contents else {
      return readable.first?.contents
    }
    for other in versions where other.digest != newest.digest {
      fleet.console.showDifference(from: other, to: newestFile, named: "the file on \(newest.nodes.inWords)")
    }
    let choices: [String] = zip(1..., readable).map { number, version in "  \(number)  \(version.summary)" }
    fleet.console.say(
      (["The nodes have different files, and your edit will replace them all:"] + choices).joined(separator: "\n"))
    let answer: String? = try fleet.answer(to: "From which one do you start? [1]")
    guard let number = answer == "" ? 1 : answer.flatMap({ Int($0) }), (1...readable.count).contains(number) else {
      throw CommandFailure("no node was changed, because no file was chosen")
    }
    return readable[number - 1].contents
  }
}
