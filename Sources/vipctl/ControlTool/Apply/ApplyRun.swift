import Configuration
import ConfigurationFiles
import ControlAPI
import Glibc
import HostTools
import Peers
import TextOutput

/// One run of `vipctl apply`: it tries the file on all nodes, shows the plan, and performs the steps of the ``Rollout``.
struct ApplyRun {
  /// How long a trial or a reload may take, in addition to `--timeout`. Both wait for new health checks.
  static let stepTime: Duration = .seconds(60)
  private static let pollInterval: Duration = .milliseconds(250)

  /// The trial has failed, so another file may pass.
  struct Refusal: Error, CustomStringConvertible {
    let description: String
  }

  private let contents: [UInt8]
  private let file: ClusterConfiguration
  private let options: ApplyOptions
  private let fleet: Fleet
  private let survey: Survey
  private var nodes: [ApplyNode]
  private var trials: [String: Trial] = [:]
  /// The lines of the plan, for each node.
  private var sections: [(node: String, lines: [String])] = []
  /// The nodes that stand in the way.
  private var obstacles: [String] = []
  /// The cluster key that the nodes without one get.
  private var key: [UInt8]?

  private var digest: String { ClusterFile.digest(of: contents) }
  private var stepLimit: Duration { Self.stepTime + options.timeout.duration }

  init(_ contents: [UInt8], file: ClusterConfiguration, _ options: ApplyOptions, through fleet: Fleet) throws {
    self.contents = contents
    self.file = file
    self.options = options
    self.fleet = fleet
    survey = try Survey(for: file, options, through: fleet)
    nodes = survey.nodes.ordered(as: survey.known)
    guard let name = survey.deniedNode else { return }
    fleet.console.say(survey.failures[name, default: []], about: [name])
    throw CommandFailure(
      "no node was changed, and no other was tried, because the login on \(name) is denied (see above)")
  }

  /// The nodes whose file has changed since an edit began, `time` ago.
  func nodesWithFileChanged(since base: EditBase, _ time: Duration) -> [String] {
    nodes.withFileChanged(since: ClusterFile.digest(of: base.contents), seen: base.digests, time, besides: digest)
  }

  /// Tries the file on all nodes, and shows the plan.
  ///
  /// - Parameter draft: the file's path, if `init` may have written a key beside it.
  mutating func plan(draft: String?) throws {
    try accountForAbsentNodes()
    if obstacles.isEmpty {
      key = try findKey(beside: draft)
      try tryFile()
    }
    for lines in sections.map(\.lines).uniqued {
      let names: [String] = sections.filter { $0.lines == lines }.map(\.node)
      fleet.console.say(lines, about: names)
    }
    guard obstacles.isEmpty else {
      throw Refusal(description: "no node was changed, because the trial failed on \(obstacles.inWords) (see above)")
    }
  }

  /// Shows the lines that would change, and returns the question to ask; nil if no node would change.
  func review() -> String? {
    let changing: [ApplyNode] = nodes.filter(\.needsChange)
    guard !changing.isEmpty else { return nil }
    for version in FileVersion.all(on: changing.map { ($0.name, $0.before) }) where version.digest != digest {
      fleet.console.showDifference(from: version, to: contents, named: "the new file")
    }
    return "Apply it to \(changing.map(\.name).inWords)\(changing.count > 1 ? ", in this order" : "")"
  }

  func carryOut() throws {
    if nodes.contains(where: \.needsChange) { try rollOut() }
    reportSuccess()
  }

  // MARK: The trial

  private mutating func accountForAbsentNodes() throws {
    let all: [String] = (survey.known + nodes.liveNodes).uniqued
    if let name = options.skip.first(where: { !all.contains($0) }) {
      throw CommandFailure("--skip \(name): the nodes are \(all.sorted().inWords)")
    }
    guard file.nodes.contains(where: { !options.skip.contains($0.name.rawValue) }) else {
      throw CommandFailure("--skip leaves no node")
    }
    for name in all {
      if let (lines, isObstacle) = absence(of: name) {
        sections.append((name, lines))
        if isObstacle { obstacles.append(name) }
      }
    }
  }

  /// Why the file is not tried on a node; nil if it is.
  private func absence(of name: String) -> (lines: [String], isObstacle: Bool)? {
    let isMember: Bool = file.nodes.contains { $0.name.rawValue == name }
    if options.skip.contains(name) {
      return ([isMember ? "skipped (run `vipctl edit` when it is back)" : "skipped (disable vipd there)"], false)
    }
    if survey.departed.contains(name) { return (["has joined another cluster, and is left alone"], false) }
    if let node = nodes.first(where: { $0.name == name }) {
      let isHidden: Bool = node.before.daemon == nil && nodes.isAlive(name)
      return isHidden ? (["vipd runs, but vipctl cannot reach it there (see `vipctl status`)"], true) : nil
    }
    guard let lines = survey.failures[name]?.flatMap(printableLines).uniqued else {
      return (["it runs, but no node's file names it any more (stop vipd there, or add `--skip \(name)`)"], true)
    }
    if isMember || survey.isUp(name) { return (survey.explanation(ofAbsent: name), true) }
    return (["is down, and keeps its old file (disable vipd there when it returns)"] + lines, false)
  }

  /// The key of the cluster or, before its first start, the one that `init` has written beside the file.
  private func findKey(beside draft: String?) throws -> [UInt8]? {
    guard file.needsKey, nodes.contains(where: nodes.lacksKey) else { return nil }
    // A key on a host without a cluster file may be left over from another cluster.
    let isNewCluster: Bool = options.skip.isEmpty && !nodes.contains { $0.before.hasKey && $0.before.isSetUp }
    if isNewCluster, let key = try draft.flatMap(Self.key(beside:)) { return key }
    guard let donor = nodes.keyDonor, let link = survey.links[donor.name] else { return nil }
    return try fleet.contents(from: link, for: .readKey)
  }

  /// - Throws: If a stranger has put the key there, as anyone can in /tmp.
  private static func key(beside file: String) throws -> [UInt8]? {
    let path: String = (file.directoryPrefix ?? ".") + "/key"
    var key = stat()
    var draft = stat()
    guard lstat(path, &key) == 0, stat(file, &draft) == 0 else { return nil }
    guard let bytes = SmallFile.head(path), (try? Secret.clusterKeys(in: bytes)) != nil else { return nil }
    guard [0, geteuid(), draft.st_uid, Account(named: "vipd")?.id].contains(key.st_uid) else {
      throw CommandFailure("no node was changed: \(path) belongs to \(userName(key.st_uid)) (use a private directory)")
    }
    return bytes
  }

  private func change(for node: ApplyNode) -> ApplyRequest.Change {
    let copies: [[UInt8]] = node.before.isFileInEffect ? [] : nodes.compactMap(\.before.file)
    return ApplyRequest.Change(
      file: contents, runningFile: copies.first { ClusterFile.digest(of: $0) == node.before.daemon?.digest },
      getsKey: key != nil && nodes.lacksKey(node), timeLimit: stepLimit,
      isForced: options.force, isFirst: nodes.allSatisfy { $0.before.daemon == nil })
  }

  private mutating func tryFile() throws {
    let results: [Result<ApplyResponse, any Error>] = ask(nodes, within: stepLimit, isInterruptible: true) { node in
      .stage(change(for: node))
    }
    try fleet.console.throwIfInterrupted()
    for (index, result) in results.enumerated() {
      let node: ApplyNode = nodes[index]
      do {
        guard case .trial(let trial) = try result.get() else { throw CommandFailure.unexpectedResponse }
        trials[node.name] = trial
        let isUnchanged: Bool = node.before.digest == digest && trial.plan?.verdict ?? .unchanged == .unchanged
        nodes[index].needsChange = !isUnchanged || change(for: node).getsKey
        sections.append((node.name, lines(for: trial, on: nodes[index])))
        if trial.isRefused, nodes[index].needsChange, !options.force { obstacles.append(node.name) }
      } catch {
        sections.append((node.name, printableLines("\(error)")))
        obstacles.append(node.name)
      }
    }
  }

  private func lines(for trial: Trial, on node: ApplyNode) -> [String] {
    guard node.needsChange else { return ["already has this file"] }
    let before: HostState = node.before
    let change: ApplyRequest.Change = change(for: node)
    var lines: [String] = trial.plan?.lines ?? ["vipd is not running, so the file was checked, but not tried"]
    lines += trial.brokenScripts.map { "refused: a script cannot run: \($0)" }
    lines += trial.addressRefusals.map { "\(options.force ? "forced" : "refused"): \($0)" }
    if trial.isRefused, !options.force, before.digest == digest {
      lines.append("this file is on disk already, and a restart would use it (correct it first)")
    }
    if change.getsKey { lines.append("gets the cluster key") }
    if !before.isFileInEffect, before.digest != nil, before.digest != digest {
      lines.append("the file on disk is not in effect, and is kept as \(options.path).previous")
    }
    let others: [String] = nodes.withOtherFile(than: node, besides: digest)
    if !others.isEmpty {
      lines.append("its present file differs from that of \(others.inWords), and is kept as \(options.path).previous")
    }
    if before.daemon != nil, !before.isFileInEffect, change.runningFile == nil {
      lines.append("a rollback is impossible, because no node has a copy of the file that is in effect")
    }
    return lines
  }

  // MARK: The rollout

  private func rollOut() throws {
    var rollout = Rollout(nodes, digest: digest, isForced: options.force, timeout: options.timeout.duration)
    let begin: ContinuousClock.Instant = .now
    while rollout.step != .end {
      let step: Rollout.Step = rollout.step
      rollout.record(outcome(of: step), at: .now - begin)
      if rollout.step == step { fleet.pause(for: Self.pollInterval) }
      if fleet.console.isInterrupted { rollout.interrupt() }
      for line in rollout.takeMessages() { fleet.console.say(line) }
    }
    let results: [Result<ApplyResponse, any Error>] = ask(nodes, within: Fleet.shortLimit) { _ in
      .observe(recheck: false)
    }
    // Another program may have replaced a file meanwhile.
    let hasOtherFile: Bool = results.contains { result in
      guard case .success(.host(let host)) = result else { return false }
      return host.digest != digest
    }
    guard rollout.failure != nil || hasOtherFile else { return }
    for (node, result) in zip(nodes, results) {
      if case .success(.host(let now)) = result {
        fleet.console.say("\(node.name) \(now.description(since: node.before, newDigest: digest))")
      } else {
        fleet.console.say(
          "\(node.name) does not respond; it restores its old file by itself, unless it has crashed or was told to keep the new one"
        )
      }
    }
    throw CommandFailure("the file was not applied to all nodes (see above, and `vipctl status`)")
  }

  private func outcome(of step: Rollout.Step) -> Rollout.Outcome {
    switch step {
    case .install(let name): outcome(of: .install(key: key(for: name)), on: [name], within: stepLimit)
    case .restore(let name): outcome(of: .restore, on: [name], within: stepLimit)
    case .commit(let all): outcome(of: .commit, on: all, within: Fleet.shortLimit)
    case .observe(let all, let recheck): outcome(of: .observe(recheck: recheck), on: all, within: Fleet.shortLimit)
    case .end: .done
    }
  }

  private func key(for name: String) -> [UInt8]? {
    nodes.contains { $0.name == name && nodes.lacksKey($0) } ? key : nil
  }

  private func outcome(of request: ApplyRequest, on names: [String], within limit: Duration) -> Rollout.Outcome {
    let asked: [ApplyNode] = nodes.filter { names.contains($0.name) }
    var daemons: [String: DaemonState] = [:]
    for (node, result) in zip(asked, ask(asked, within: limit) { _ in request }) {
      if case .failure(let error) = result { return .failed("\(node.name): \(error)") }
      if case .success(.host(let host)) = result { daemons[node.name] = host.daemon }
    }
    if case .observe = request { return .observed(daemons) }
    return .done
  }

  private func ask(
    _ nodes: [ApplyNode], within limit: Duration, isInterruptible: Bool = false,
    for request: (ApplyNode) -> ApplyRequest
  )
    -> [Result<ApplyResponse, any Error>]
  {
    fleet.ask(
      nodes.compactMap { node in survey.links[node.name].map { ($0, request(node)) } }, within: limit,
      isInterruptible: isInterruptible)
  }

  private func reportSuccess() {
    let members: [ApplyNode] = nodes.filter { $0.role != .removed }
    fleet.console.say("The file is on \(members.map(\.name).sorted().inWords).")
    let steps: [(node: String, text: String)] = nodes.reversed().compactMap { node in
      let step: String? = node.remainingStep(needsRestart: trials[node.name]?.plan?.needsRestart == true)
      let all: [String] = [keyStep(for: node), step].compactMap(\.self)
      return all.isEmpty ? nil : (node.name, all.joined(separator: "; then "))
    }
    for text in steps.map(\.text).uniqued {
      fleet.console.say("Left to do on \(steps.filter { $0.text == text }.map(\.node).sorted().inWords): \(text)")
    }
  }

  private func keyStep(for node: ApplyNode) -> String? {
    guard file.needsKey, node.role != .removed else { return nil }
    guard !nodes.lacksKey(node) else {
      let source: String =
        nodes.contains(where: \.before.hasKey)
        ? "copy the cluster key there" : "run `vipctl keygen` on one node, and apply the file again"
      return key == nil ? source : nil
    }
    let fingerprint: String? =
      key.flatMap { try? Secret.clusterKeys(in: $0) }?.sealing.fingerprint ?? nodes.keyDonor?.before.keyFingerprint
    guard nodes.hasOtherKey(node, than: fingerprint) else { return nil }
    return
      "it has another cluster key, which was not overwritten: delete \(KeyLocation.standardPath) there, and apply the file again"
  }
}
