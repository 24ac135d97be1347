// What `vipctl apply` and its agent on each node say to each other. Each request but a heartbeat gets one response.

import ControlAPI
import NetworkTypes

/// Both sides must mean the same by their messages, so each states this number first.
enum ApplyProtocol {
  static let revision: Int = 2

  struct Mismatch: Error, CustomStringConvertible {
    let description: String =
      "it has another version of vipd than the host that runs `apply` (finish the upgrade on all nodes and on that host first)"
  }

  static func require(_ other: Int) throws(Mismatch) {
    guard other == revision else { throw Mismatch() }
  }
}

/// What the admin's vipctl asks of a node.
enum ApplyRequest: Codable, Sendable {
  /// Start an agent with sudo, which takes over the connection.
  case becomeRoot(hasPassword: Bool)
  /// Take the node's lock, and describe the host. This is the first request to root, and comes only once.
  case open(path: String, revision: Int, author: Author?)
  /// Send the cluster file, even an invalid one.
  case readFile
  /// Send the cluster key, for a new node.
  case readKey
  /// Try a file, without changing anything.
  case stage(Change)
  /// Replace the cluster file with the staged one, add the cluster key if there is one, and reload.
  case install(key: [UInt8]?)
  /// Describe the host. With `recheck`, the nodes first repeat their checks, and only newer evidence counts from then on.
  case observe(recheck: Bool)
  /// Keep the new file.
  case commit
  case restore
  case heartbeat

  /// What a node is to get.
  struct Change: Codable, Sendable {
    var file: [UInt8]
    /// The file that its vipd runs, if that is not the one on its disk, and another node has it.
    var runningFile: [UInt8]?
    /// Whether the cluster key comes with the installation.
    var getsKey: Bool
    /// After this time, the admin's vipctl no longer waits for the trial or the reload.
    var timeLimit: Duration
    /// Whether the file is applied even if it makes things worse.
    var isForced: Bool
    /// Whether no node runs vipd, so that none can try the file's addresses.
    var isFirst: Bool
  }
}

/// Who runs `vipctl apply`, and on which host.
struct Author: Codable, Sendable {
  var login: String
  var host: String
}

/// What a node's agent answers.
enum ApplyResponse: Codable, Sendable {
  /// The agent has started. It says so unasked.
  case ready(revision: Int, Greeting)
  /// sudo wants a password, or another one. `complaint` is what it has said about the last one.
  case needsPassword(complaint: String?)
  /// sudo reads the next line as the password. The response follows.
  case awaitsPassword
  case host(HostState)
  case contents([UInt8])
  case trial(Trial)
  case done
  case failure(String)
}

/// What an agent can tell before it is root, so that a password goes only to the right host.
struct Greeting: Codable, Sendable {
  var isRoot: Bool
  var addresses: Set<IPAddress>
}

/// What a node has at one moment.
struct HostState: Codable, Sendable {
  /// The digest of the cluster file on disk; nil if there is none.
  var digest: String?
  /// The time since that file's contents were modified. A rollback and a chmod leave it alone.
  var fileAge: Duration?
  /// The file itself, if it is valid, and only root can have written it. Only the response to `open` has it.
  var file: [UInt8]?
  /// The file if it is invalid, and only root can have written it. The admin's vipctl fetches that with `readFile`.
  var invalidFile: [UInt8]?
  /// The cluster of that file, whoever has written it.
  var membership: Membership?
  /// The fingerprint of the key file; empty if that is damaged, and nil if there is none.
  var keyFingerprint: String?
  /// Nil if vipd is not running.
  var daemon: DaemonState?

  /// The file, valid or not.
  var text: [UInt8]? { file ?? invalidFile }
  /// Whether the host has a cluster file, or runs vipd.
  var isSetUp: Bool { digest != nil || daemon != nil }
  var hasKey: Bool { keyFingerprint != nil || daemon?.keyFingerprint != nil }
  var isFileInEffect: Bool { daemon != nil && daemon?.digest == digest }

  /// Which file the node has, compared with the time before `apply`: `has the old file`.
  func description(since before: HostState, newDigest: String) -> String {
    func name(_ digest: String?) -> String {
      if digest == nil { return "no file" }
      if digest == newDigest { return "the new file" }
      return digest == (before.daemon?.digest ?? before.digest) ? "the old file" : "another file"
    }
    guard let daemon else { return "has \(name(digest)), and vipd is not running" }
    if isFileInEffect { return "has \(name(digest))" }
    return "runs \(name(daemon.digest)), but has \(name(digest)) on disk, which a restart would apply"
  }
}

/// The result of trying a file on one node.
struct Trial: Codable, Sendable {
  /// Nil if vipd is not running there.
  var plan: ReloadPlan?
  /// The new scripts that cannot run there.
  var brokenScripts: [String] = []
  /// Without a running vipd: what speaks against the file's addresses.
  var addressRefusals: [String] = []

  var isRefused: Bool { plan?.refusals.isEmpty == false || !brokenScripts.isEmpty || !addressRefusals.isEmpty }
}
