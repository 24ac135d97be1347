// The commands that admins give to the daemon, and their options in a request's query.

import Configuration
import ControlAPI
import NetworkTypes
import TextOutput

/// A command of an admin, as the control server passes it to the daemon.
public enum ControlCommand: Sendable {
  /// Reads the cluster file again and applies it. A rejected file does not change anything.
  case reload(ReloadRequest)
  /// Moves this node's addresses to other nodes and keeps it out of elections.
  case drain(DrainRequest)
  /// Moves addresses to a node, which keeps them until it fails.
  ///
  /// - Parameter only: names of virtual routers, or addresses. Empty for all that the node can hold.
  case move(to: String, only: [String])
  /// Ends a drain, the demotions, and a move to this node.
  case resume(ResumeScope)

  /// Only one command of each kind runs at a time. A forced drain must not wait for a plain one.
  var kind: String {
    if case .drain(let request) = self, request.isForced { "forced drain" } else { verb }
  }

  /// The command's name in messages.
  var verb: String {
    switch self {
    case .reload: "reload"
    case .drain: "drain"
    case .move: "move"
    case .resume: "resume"
    }
  }
}

/// The options of `vipctl drain`.
public struct DrainRequest: Sendable, Hashable {
  /// How long the drain lasts; nil for a drain that lasts until `vipctl resume`.
  var duration: Duration?
  /// Whether the node releases its addresses even if no other node takes over.
  var isForced = false
  /// Whether the admin wants to wait for the open connections. Then the drain is refused if it would break any.
  var waits = false
  /// When vipd got the drain that this request repeats; nil for a new one.
  var firstRequest: Instant?
}

// MARK: - Queries

extension ControlCommand {
  /// One year, in seconds.
  private static let maxDrainSeconds = 365 * 24 * 3600
  /// How many characters of an invalid option an error message repeats.
  private static let maxQuoted = 40
  private static let maxAuthorLength: Int = 64

  /// Parses `for=1800&force=true&wait=true&first_request=1234`. Each option may be missing.
  static func drain(query: Substring) throws(ControlFailure) -> ControlCommand {
    var request = DrainRequest()
    for option in query.split(separator: "&") {
      switch nameAndValue(of: option) {
      case ("for", let value)?:
        guard let seconds = Int(value), (1...maxDrainSeconds).contains(seconds) else {
          throw ControlFailure(
            "for=\(value.prefix(maxQuoted)): must be a whole number of seconds, 1 to \(maxDrainSeconds)")
        }
        request.duration = .seconds(seconds)
      case ("force", "true")?: request.isForced = true
      case ("force", "false")?: request.isForced = false
      case ("wait", "true")?: request.waits = true
      case ("first_request", let value)? where UInt64(value) != nil:
        request.firstRequest = UInt64(value).map { Instant(sinceBoot: .microseconds($0)) }
      default: throw ControlFailure("\(option.prefix(maxQuoted)): unknown option (use for=SECONDS or force=true)")
      }
    }
    return .drain(request)
  }

  /// Parses `dry_run=true&force=true&staged=true&rollback=true&expect_key=true`. Each option may be missing.
  static func reload(query: Substring, author: String?) throws(ControlFailure) -> ControlCommand {
    var request = ReloadRequest(author: author.map { oneLine($0, limit: maxAuthorLength) })
    for option in query.split(separator: "&") {
      switch option {
      case "dry_run=true": request.isDryRun = true
      case "force=true": request.isForced = true
      case "staged=true": request.isStaged = true
      case "rollback=true": request.isRollback = true
      case "expect_key=true": request.expectsKey = true
      default: throw ControlFailure("\(option.prefix(maxQuoted)): unknown option (use dry_run=true or force=true)")
      }
    }
    guard request.isDryRun || !request.isStaged else { throw ControlFailure("staged: only a dry run can use it") }
    return .reload(request)
  }

  /// Parses `to=NODE&only=ADDRESS`. The option `only` can be repeated, or missing.
  static func move(query: Substring) throws(ControlFailure) -> ControlCommand {
    var node = ""
    var selection: [String] = []
    for option in query.split(separator: "&") {
      switch nameAndValue(of: option) {
      case ("to", let value)?: node = value
      case ("only", let value)?: selection.append(value)
      default: throw ControlFailure("\(option.prefix(maxQuoted)): unknown option (use to=NODE and only=ADDRESS)")
      }
    }
    guard !node.isEmpty else { throw ControlFailure("to: name the node that takes over (to=NODE)") }
    return .move(to: node, only: selection)
  }

  static func resume(query: Substring) throws(ControlFailure) -> ControlCommand {
    if let scope = ResumeScope(rawValue: String(query)) { return .resume(scope) }
    guard query != "force=false" else { return .resume(.usual) }
    throw ControlFailure("\(query.prefix(maxQuoted)): unknown option (use force=true or only=drain)")
  }

  private static func nameAndValue(of option: Substring) -> (String, String)? {
    let parts = option.split(separator: "=", maxSplits: 1).map(String.init)
    return parts.count == 2 ? (parts[0], parts[1]) : nil
  }
}
