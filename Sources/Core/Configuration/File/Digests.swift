// The recipes of all digests of the cluster file and its parts.
//
// A digest is a format: a helper finds the definition of its job by it, and may be of another version than vipd. The
// state file stores `targetDigest`. So the hashed text must never change, including the way in which `Mapping` writes
// keys, quotes, and defaults. `HelperFormatTests` has the digests of the last release.

import NetworkTypes

extension ClusterFile {
  /// The 64-bit FNV-1a hash of `bytes`, in 16 hexadecimal digits.
  public static func digest(of bytes: some Sequence<UInt8>) -> String { bytes.fnv1aHash.hexadecimal }
}

extension ClusterConfiguration {
  /// A digest that depends on nothing that may be a secret. It covers the nodes, the virtual routers without passwords
  /// and hooks, and the trackers without their targets. Unlike the other digests, it is not a format.
  public var digestWithoutSecrets: String {
    let routers = virtualRouters.map { router in
      var part = router
      part.password = nil
      part.verify = nil
      part.notify = []
      return part
    }
    var outline = self
    outline.virtualRouters = routers
    outline.trackers = []
    outline.alerts = []
    outline.signing = nil
    let checks = trackers.map { tracker in
      let timing = "\(tracker.interval) \(tracker.timeout) \(tracker.rise) \(tracker.fall)"
      return "\(tracker.name) \(tracker.kind.key) \(tracker.weight?.description ?? "none") \(timing)"
    }
    return ClusterFile.digest(of: (outline.fileText + checks.joined(separator: "\n")).utf8)
  }
}

extension ClusterConfiguration.Tracker {
  /// Identifies the check. The weight does not count.
  public var digest: String {
    var check = self
    check.weight = nil
    return digestOfDefinition([name.rawValue] + Self.keys.lines(for: check))
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  /// Identifies the addresses with their hooks.
  public var hookDigest: String {
    var part = Self(name: name, vrid: advertisedVRID, addresses: addresses, candidates: [])
    part.notify = notify
    part.timeout = timeout
    return digestOfDefinition(Self.keys.lines(for: part))
  }
}

extension ClusterConfiguration.Program {
  /// Identifies an entry of `alerts`.
  public func alertDigest(inCluster name: String) -> String {
    ClusterFile.digest(of: "\(name) \(Self.alertKeys.inline(self))".utf8)
  }
}

extension ClusterConfiguration.Verification {
  /// Identifies the check, the virtual addresses, and the nodes' own addresses.
  public var digest: String {
    let options = ClusterConfiguration.VerifyOptions.keys.inline(.init(check: check))
    let nodes = candidates.map { name, addresses in " \(name) \(list(of: addresses))" }.sorted().joined()
    return ClusterFile.digest(of: "\(list(of: addresses)) \(options)\(nodes)".utf8)
  }

  /// Identifies only the check and the virtual addresses. Earlier results stay valid as long as it does not change.
  public var targetDigest: String { Self(check: check, addresses: addresses.sorted()).digest }

  private func list(of addresses: [IPAddress]) -> String { "[\(addresses.map(\.description).joined(separator: ", "))]" }
}

/// Hashes the lines of a definition, without the quotes around arguments that look like numbers or Booleans.
private func digestOfDefinition(_ lines: [String]) -> String {
  let text = lines.joined(separator: "\n").replacing(quotedArgument) { match in
    String(match.word).looksLikeNumberOrBool ? ", \(match.word)" : String(match.0)
  }
  return ClusterFile.digest(of: text.utf8)
}

private nonisolated(unsafe) let quotedArgument: Regex<(Substring, word: Substring)> = #/, "(?<word>[\w.-]+)"(?=[,\]])/#
