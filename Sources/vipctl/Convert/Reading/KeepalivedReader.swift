// Reads the settings from the statements of keepalived.conf, and reports everything that it cannot read.

import Configuration
import NetworkTypes

struct KeepalivedReader: FindingCollector {
  var meaning = KeepalivedMeaning()
  var findings: [KeepalivedFinding]

  init(_ file: KeepalivedFile) {
    findings = file.findings
    for statement in file.statements { top(statement) }
  }

  // MARK: The top level

  private mutating func top(_ statement: KeepalivedStatement) {
    switch statement.keyword {
    case "global_defs": for line in statement.lines { global(line) }
    case "vrrp_script": script(statement)
    case "vrrp_track_process", "track_process": process(statement)
    case "vrrp_track_file", "track_file": file(statement)
    case "vrrp_sync_group": group(statement)
    case "vrrp_instance": instance(statement)
    case "virtual_server", "virtual_server_group": say(.warning, KeepalivedKeywords.loadBalancing, at: statement.place)
    default: other(statement, in: "keepalived.conf")
    }
  }

  private mutating func global(_ statement: KeepalivedStatement) {
    switch statement.keyword {
    // `KeepalivedFile.routerID` reads the host's name.
    case "router_id": break
    case "vrrp_version": if let version = number(statement, 2...3) { meaning.version = version }
    case "vrrp_mcast_group4", "vrrp_mcast_group6": meaning.hasOwnGroup = meaning.hasOwnGroup || statement.namesOwnGroup
    case "script_user": meaning.scriptUser = statement.arguments.first
    case "vrrp_strict": meaning.isStrict = true
    case "v3_checksum_as_v2": meaning.usesV2Checksum = true
    default: other(statement, in: "global_defs")
    }
  }

  // MARK: Trackers

  private mutating func script(_ statement: KeepalivedStatement) {
    guard let name = name(of: statement) else { return }
    var script = KeepalivedMeaning.Script(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "script":
        script.command = command(line)
        if line.arguments.count > 1 {
          say(
            .warning, "keepalived uses only the first word of a script without quotes, and so does the new file",
            at: line.place)
        }
      case "user": script.user = line.arguments.first
      case "interval": script.interval = seconds(line) ?? 1
      case "timeout": script.timeout = seconds(line)
      case "weight": script.weight = weight(line.arguments, at: line.place) ?? 0
      case "rise": script.rise = number(line, atMost: 1000) ?? 1
      case "fall": script.fall = number(line, atMost: 1000) ?? 1
      default: other(line, in: "vrrp_script")
      }
    }
    if !script.command.isEmpty { meaning.scripts.append(script) }
  }

  private mutating func process(_ statement: KeepalivedStatement) {
    guard let name = name(of: statement) else { return }
    var process = KeepalivedMeaning.Process(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "process": process.command = Array(line.arguments)
      case "full_command": process.isFullCommand = true
      case "weight": process.weight = weight(line.arguments, at: line.place) ?? 0
      case "quorum": process.quorum = number(line, 1...10_000) ?? 1
      default: other(line, in: "vrrp_track_process")
      }
    }
    if process.command.isEmpty { report("vrrp_track_process \(name) has no 'process'", at: statement.place) }
    meaning.processes.append(process)
  }

  private mutating func file(_ statement: KeepalivedStatement) {
    guard let name = name(of: statement) else { return }
    var file = KeepalivedMeaning.TrackFile(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "file": file.path = line.arguments.first ?? ""
      case "weight": file.weight = weight(line.arguments, atMost: 254, at: line.place) ?? 1
      default: other(line, in: "track_file")
      }
    }
    if !file.path.hasPrefix("/") {
      report("track_file \(name) has no 'file' with an absolute path", at: statement.place)
    }
    meaning.files.append(file)
  }

  /// A program and its arguments: the first argument, split at spaces except within quotes. There is no shell.
  private func command(_ statement: KeepalivedStatement) -> [String] {
    KeepalivedToken.all(of: statement.arguments.first ?? "", hasBlocks: false).compactMap {
      if case .word(let word) = $0 { word } else { nil }
    }
  }

  // MARK: Groups

  private mutating func group(_ statement: KeepalivedStatement) {
    guard let name = name(of: statement) else { return }
    var group = KeepalivedMeaning.Group(name: name, place: statement.place)
    for line in statement.lines {
      switch line.keyword {
      case "group": group.members += entries(line).flatMap(\.words)
      case "sync_group_tracking_weight", "global_tracking": group.appliesWeights = true
      case "track_script", "track_process", "track_file", "track_interface": group.tracks += tracks(line)
      case let keyword where keyword.hasPrefix("notify"): if let hook = hook(line) { group.hooks.append(hook) }
      default: other(line, in: "vrrp_sync_group")
      }
    }
    meaning.groups.append(group)
  }

  private static let roles: [String: ClusterConfiguration.Role] = [
    "notify_master": .active, "notify_backup": .backup, "notify_fault": .fault, "notify_stop": .stop,
  ]

  mutating func hook(_ statement: KeepalivedStatement) -> KeepalivedMeaning.Hook? {
    guard statement.keyword == "notify" || Self.roles[statement.keyword] != nil else {
      other(statement, in: "vrrp_instance")
      return nil
    }
    let command = command(statement)
    let user = statement.arguments.dropFirst().first
    return command.isEmpty
      ? nil : .init(role: Self.roles[statement.keyword], command: command, user: user, place: statement.place)
  }

  mutating func tracks(_ statement: KeepalivedStatement) -> [KeepalivedMeaning.Track] {
    let kind: KeepalivedMeaning.Track.Kind =
      switch statement.keyword {
      case "track_script": .script
      case "track_process": .process
      case "track_file": .file
      default: .interface
      }
    let known = meaning.scripts.map(\.name) + meaning.processes.map(\.name) + meaning.files.map(\.name)
    return entries(statement).map { line in
      let options = line.arguments
      let weight = options.first == "weight" ? weight(options.dropFirst(), at: line.place) : nil
      if let first = options.first, first != "weight" {
        unknown(first, among: ["weight"], in: statement.keyword, at: line.place)
      }
      return KeepalivedMeaning.Track(
        kind: kind, name: line.keyword, weight: weight, isEarly: kind != .interface && !known.contains(line.keyword),
        place: line.place)
    }
  }

  // MARK: Values

  mutating func name(of statement: KeepalivedStatement) -> String? {
    if let name = statement.arguments.first { return name }
    report("\(statement.keyword) has no name", at: statement.place)
    return nil
  }

  mutating func number(_ line: KeepalivedStatement, _ range: ClosedRange<Int>) -> Int? {
    if let number = line.arguments.first.flatMap({ Int($0) }), range.contains(number) { return number }
    report(
      "\(line.keyword) \(line.arguments.first ?? ""): must be a number from \(range.lowerBound) to \(range.upperBound)",
      at: line.place)
    return nil
  }

  /// A larger number is replaced with `limit`, the largest one that the cluster file allows.
  mutating func number(_ line: KeepalivedStatement, atMost limit: Int) -> Int? {
    guard let number = number(line, 1...1_000_000) else { return nil }
    if number > limit { note("\(line.keyword) \(number): replaced with vipd's maximum, \(limit)", at: line.place) }
    return min(number, limit)
  }

  mutating func decimal(_ line: KeepalivedStatement, _ range: ClosedRange<Double>) -> Double? {
    if let number = line.arguments.first.flatMap({ Double($0) }), range.contains(number) { return number }
    report(
      "\(line.keyword) \(line.arguments.first ?? ""): must be seconds, at most \(range.upperBound)", at: line.place)
    return nil
  }

  /// By default, at most 253, which has the same effect as 254: priorities go from 1 to 254.
  mutating func weight(
    _ words: ArraySlice<String>, atMost limit: Int = 253, at place: KeepalivedPlace
  ) -> Int? {
    guard let weight = words.first.flatMap({ Int($0) }), (-254...254).contains(weight) else {
      report("weight \(words.first ?? ""): must be a number from -254 to 254", at: place)
      return nil
    }
    if words.dropFirst().first == "reverse" {
      report("weight \(weight) reverse: not supported (invert the exit status of the check)", at: place)
    }
    let limited = min(max(weight, -limit), limit)
    if limited != weight { note("weight \(weight): replaced with \(limited), which has the same effect", at: place) }
    return limited
  }

  /// A larger time is replaced with the largest one that the cluster file allows. Nil for 0, which means the default.
  mutating func seconds(_ line: KeepalivedStatement) -> Double? {
    guard let seconds = decimal(line, 0...1_000_000), seconds > 0 else { return nil }
    if seconds > 3600 { note("\(line.keyword) \(Int(seconds)): replaced with vipd's maximum, 3600", at: line.place) }
    return min(max(seconds, 0.01), 3600)
  }

  /// The lines of a list.
  mutating func entries(_ statement: KeepalivedStatement) -> [KeepalivedStatement] {
    if statement.block == nil {
      report(
        "\(statement.keyword) has no braces, so keepalived takes the next lines for its list (add them)",
        at: statement.place)
    }
    return statement.lines
  }

  // MARK: Findings

  /// Reports a keyword that this reader does not convert.
  mutating func other(_ statement: KeepalivedStatement, in place: String) {
    let keyword = statement.keyword
    if let (severity, advice) = KeepalivedKeywords.advice[keyword] {
      return say(severity, advice, about: keyword, at: statement.place)
    }
    guard keyword != "vrrp_instance", !keyword.hasPrefix("$"), !keyword.hasPrefix("%"), !keyword.hasPrefix("<%") else {
      return report(
        "'\(keyword)' in \(place): a brace is missing, or this is a template (use the file that keepalived reads)",
        at: statement.place)
    }
    unknown(
      keyword, among: KeepalivedKeywords.converted + KeepalivedKeywords.advice.keys, in: place, at: statement.place)
  }

  mutating func unknown(_ word: String, among known: [String], in block: String, at place: KeepalivedPlace) {
    let hint =
      known.contains(word)
      ? " (it belongs elsewhere)" : NearestWord.to(word, among: known.sorted()).map { " (did you mean '\($0)'?)" }
    say(.warning, "unknown in \(block), and ignored, as in keepalived\(hint ?? "")", about: word, at: place)
  }
}

extension KeepalivedStatement {
  var namesOwnGroup: Bool { !["224.0.0.18", "ff02::12"].contains(arguments.first) }
  /// The value of a keyword whose argument is optional.
  var isOn: Bool { !["off", "false", "no"].contains(arguments.first) }
}
