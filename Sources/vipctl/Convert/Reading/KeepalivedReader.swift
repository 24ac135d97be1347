import Configuration
import NetworkTypes

/// Reads the settings from the statements of keepalived.conf, and reports everything that it cannot read.
struct KeepalivedReader {
  private(set) var settings: KeepalivedSettings
  private let log: FindingLog
  private var values: KeepalivedValueReader { KeepalivedValueReader(log: log) }

  init(_ file: KeepalivedFile, log: FindingLog) {
    settings = KeepalivedSettings(mainFile: file.path)
    self.log = log
    log.add(contentsOf: file.findings)
    let blocks = file.statements.filter { $0.keyword.hasPrefix("vrrp_") || $0.keyword.hasPrefix("track_") }
    let lists = blocks.flatMap(\.lines)
    func entries(of keyword: String) -> [KeepalivedStatement] {
      lists.filter { $0.keyword.hasPrefix(keyword) }.flatMap(\.lines)
    }
    var trackedNames: Set<String> = []
    let tracked = entries(of: "track_").filter { trackedNames.insert($0.keyword).inserted }
    let peerLists = lists.filter { $0.keyword == "unicast_peer" }.map(\.lines)
    let limits = [
      ("instances", blocks.filter { $0.keyword == "vrrp_instance" }, SizeLimits.virtualRouters),
      ("peers", peerLists.max { $0.count < $1.count } ?? [], SizeLimits.nodes),
      ("tracked names", tracked, SizeLimits.keepalivedBlocks),
      ("virtual addresses", entries(of: "virtual_ipaddress"), SizeLimits.virtualAddresses),
      ("routes", entries(of: "virtual_routes"), SizeLimits.routes),
      ("instances, groups, and trackers", blocks, SizeLimits.keepalivedBlocks),
    ]
    for (noun, found, limit) in limits where found.count > limit {
      log.error("there are \(found.count) \(noun), but only \(limit) are allowed", at: found[limit].place)
      return
    }
    for statement in file.statements { readTopLevel(statement) }
    for block in blocks {
      let isTracked: Bool = block.arguments.contains(where: trackedNames.contains)
      if isTracked || ["vrrp_instance", "vrrp_sync_group"].contains(block.keyword) { requireUTF8(in: block) }
    }
  }

  /// Refuses the lines whose text must reach a program or the kernel unchanged, and that a cluster file cannot hold.
  private func requireUTF8(in block: KeepalivedStatement) {
    var lines: [KeepalivedStatement] = block.lines.filter { line in
      ["script", "process", "file", "notify"].contains(line.keyword) || KeepalivedValueReader.roles[line.keyword] != nil
    }
    // The script of `notify` gets the block's name as an argument.
    if lines.contains(where: { $0.keyword == "notify" }) { lines.append(block) }
    for line in lines {
      // keepalived ignores what follows a command without quotes.
      let used: ArraySlice<String> = line.keyword == "process" ? line.arguments : line.arguments.prefix(1)
      guard used.contains(where: \.hasUndecodedBytes) else { continue }
      log.error(
        "this \(line.keyword) line is not UTF-8, but perhaps Latin-1, so the cluster file cannot have the same bytes "
          + "(save it as UTF-8; if a program needs these very bytes, pass them in a script)", at: line.place)
    }
  }

  /// The names of the trackers that the file has defined so far.
  private var definedTrackers: [String] {
    settings.scripts.map(\.name) + settings.processes.map(\.name) + settings.files.map(\.name)
  }

  // MARK: The top level

  private mutating func readTopLevel(_ statement: KeepalivedStatement) {
    switch statement.keyword {
    case "global_defs":
      for line in statement.lines { readGlobal(line) }
    case "vrrp_script": readScript(statement)
    case "vrrp_track_process", "track_process": readProcess(statement)
    case "vrrp_track_file", "track_file": readTrackFile(statement)
    case "vrrp_sync_group": readGroup(statement)
    case "vrrp_instance": readInstance(statement)
    case "virtual_server", "virtual_server_group": log.warning(KeepalivedKeywords.loadBalancing, at: statement.place)
    default:
      let isEmptyList = statement.keyword.hasPrefix("static_") && statement.block?.isEmpty == true
      if !isEmptyList { values.logUnconverted(statement, in: "keepalived.conf") }
    }
  }

  private mutating func readInstance(_ statement: KeepalivedStatement) {
    let reader = InstanceReader(definedTrackers: definedTrackers, log: log)
    guard let instance = reader.instance(statement) else { return }
    if let first = settings.instances.first(where: { $0.name == instance.name }) {
      log.error(
        "\(first.place) already has an instance of this name, so keepalived skips this one "
          + "(remove it; to use its addresses, rename it)", about: instance.name, at: statement.place)
      return
    }
    settings.instances.append(instance)
  }

  private mutating func readGlobal(_ statement: KeepalivedStatement) {
    switch statement.keyword {
    // `KeepalivedFile.routerID` reads the host's name.
    case "router_id": break
    case "vrrp_version":
      if let version = values.number(statement, 2...3) { settings.version = version }
    case "vrrp_mcast_group4", "vrrp_mcast_group6":
      settings.hasOwnGroup = settings.hasOwnGroup || statement.namesOwnGroup
    case "script_user": settings.scriptUser = values.user(statement.arguments, at: statement.place)
    case "vrrp_strict": settings.isStrict = true
    case "v3_checksum_as_v2": settings.usesV2Checksum = true
    case "vmac_prefix", "vmac_addr_prefix":
      settings.virtualInterfacePrefixes += statement.arguments
      values.logUnconverted(statement, in: "global_defs")
    default: values.logUnconverted(statement, in: "global_defs")
    }
  }

  // MARK: Trackers

  private mutating func readScript(_ statement: KeepalivedStatement) {
    guard let name = values.name(of: statement) else { return }
    var script = KeepalivedSettings.Script(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "script":
        script.command = values.command(line)
        if line.arguments.count > 1 {
          log.warning(
            "keepalived uses only the first word of a script without quotes, and so does the new file",
            at: line.place)
        }
      case "user": script.user = values.user(line.arguments, at: line.place)
      case "interval": script.interval = values.seconds(line) ?? 1
      case "timeout": script.timeout = values.seconds(line)
      case "weight": script.weight = values.weight(line.arguments, at: line.place) ?? 0
      case "rise": script.rise = values.number(line, atMost: 1000) ?? 1
      case "fall": script.fall = values.number(line, atMost: 1000) ?? 1
      default: values.logUnconverted(line, in: "vrrp_script")
      }
    }
    if !script.command.words.isEmpty { settings.scripts.append(script) }
  }

  private mutating func readProcess(_ statement: KeepalivedStatement) {
    guard let name = values.name(of: statement) else { return }
    var process = KeepalivedSettings.Process(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "process" where !process.command.isEmpty: values.logRepeated(line)
      case "process": process.command = Array(line.arguments)
      case "full_command": process.isFullCommand = true
      case "weight": process.weight = values.weight(line.arguments, at: line.place) ?? 0
      case "quorum": process.quorum = values.number(line, 1...10_000) ?? 1
      default: values.logUnconverted(line, in: "vrrp_track_process")
      }
    }
    if process.command.isEmpty { log.error("vrrp_track_process \(name) has no 'process'", at: statement.place) }
    settings.processes.append(process)
  }

  private mutating func readTrackFile(_ statement: KeepalivedStatement) {
    guard let name = values.name(of: statement) else { return }
    var file = KeepalivedSettings.TrackFile(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "file": file.path = line.arguments.first ?? ""
      case "weight": file.weight = values.weight(line.arguments, atMost: 254, at: line.place) ?? 1
      default: values.logUnconverted(line, in: "track_file")
      }
    }
    if !file.path.hasPrefix("/") {
      log.error("track_file \(name) has no 'file' with an absolute path", at: statement.place)
    }
    settings.files.append(file)
  }

  // MARK: Groups

  private mutating func readGroup(_ statement: KeepalivedStatement) {
    guard let name = values.name(of: statement) else { return }
    var group = KeepalivedSettings.Group(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "group": group.members += values.entries(line).flatMap(\.words)
      case "sync_group_tracking_weight", "global_tracking": group.appliesWeights = true
      case "track_script", "track_process", "track_file", "track_interface":
        group.tracks += values.tracks(line, definedTrackers: definedTrackers)
      case let keyword where keyword.hasPrefix("notify"):
        values.addHook(line, to: &group.hooks)
      default: values.logUnconverted(line, in: "vrrp_sync_group")
      }
    }
    settings.groups.append(group)
  }
}
