// `signing` in the cluster file: the keys, or where they are.

import VRRP

/// How advertisements are signed, as the cluster file says it.
public struct SigningEntry: Sendable, Hashable {
  /// The keys, or where they are, by their IDs. There is at least one.
  public var sources: [Int: Source] = [:]
  /// The ID of the key that signs. It may be nil if there is only one key.
  public var active: Int?
  public var mode = Signing.Mode.enforce
  /// Whether replays are detected by the time of day (`anti_replay: time`).
  public var usesTime = true
  /// By how much a sender's clock may differ; nil for the default.
  public var window: Duration?

  public init() {}

  /// A signing key, or the place where it is stored.
  public enum Source: Sendable, Hashable {
    /// The key as ``Signing/Key`` reads it. vipd replaces files and credentials with this case when it loads the file.
    case text([UInt8])
    case file(String)
    case credential(String)
  }

  /// The error message for an invalid key.
  public static let keyRule = "a key must have 32 to 64 bytes: a string, or 'hex:' and digits"
  /// A shell command that prints a new key.
  public static let keyCommand = "echo hex:$(openssl rand -hex 32)"

  /// The paths of the keys that are in files.
  public var files: [String] {
    sources.values.compactMap { source in
      guard case .file(let path) = source else { return nil }
      return path
    }
  }

  /// The mode and the active key: `enforce, key 1`.
  public var summary: String { "\(Self.modes.write(mode)), key \(active ?? sources.keys.first ?? 0)" }

  /// The settings for a virtual router with this interval; nil if the active key has not been loaded.
  func signing(interval: AdvertisementInterval) -> Signing? {
    let keys = sources.sorted { $0.key < $1.key }.compactMap { id, source in
      if case .text(let text) = source { Signing.Key(id: UInt8(id), text: text) } else { nil }
    }
    let activeKey = keys.first { key in active == nil || active == Int(key.id) }
    guard let activeKey else { return nil }
    return Signing(keys: keys, activeKey: activeKey, mode: mode, window: windowSeconds(interval: interval))
  }

  /// The replay window in seconds; nil without ``usesTime``. Default: three intervals, and at least 5 s.
  private func windowSeconds(interval: AdvertisementInterval) -> Int? {
    guard usesTime else { return nil }
    if let window { return Int(window.components.seconds) }
    let intervalSeconds = interval.centiseconds / 100
    return max(5, 3 * intervalSeconds)
  }

  /// Whether it is clear which key signs.
  private var hasActiveKey: Bool {
    guard let active else { return sources.count == 1 }
    return sources[active] != nil
  }
}

extension SigningEntry {
  static let keys = Mapping(
    path: "signing", title: "Signing", defaults: Self(),
    keys: [
      Key(
        "keys", \.sources, sourceList, isRequired: true, example: "{1: {file: /etc/vipd/signing-key}}",
        "Up to 6 keys by their IDs, 1 to 255. Each is a string of 32 to 64 bytes, `hex:` with 64 to 128 digits, `{file: PATH}`, or "
          + "`{credential: NAME}` for a systemd credential or a Docker secret."),
      Key(
        "active", \.active, .optional(.integer(1...255)), example: "1",
        "The ID of the signing key. Required if there are several."),
      Key(
        "mode", \.mode, modes, example: "permissive",
        "`enforce` (default) discards packets without a signature, and `permissive` accepts them. `receive-only` does not sign either."
      ),
      Key(
        "anti_replay", \.usesTime, .words(["time": true, "monotonic": false]), example: "time",
        "`time` (default): all clocks must agree within the window. `monotonic`: each node's clock must never go back."),
      Key(
        "window", \.window, .optional(.duration(.seconds(1) ... .seconds(300))), example: "30s",
        "The maximum clock skew of a sender. Default: three intervals, and at least `5s`."),
    ],
    finish: { node, entry in
      guard entry.hasActiveKey else {
        let known = entry.sources.keys.sorted().map(String.init).joined(separator: ", ")
        throw (node["active"] ?? node).error("'active' must be the ID of a key", hint: "the file has \(known)")
      }
    })

  private static let modes = Format<Signing.Mode>.words([
    "enforce": .enforce, "permissive": .permissive, "receive-only": .receiveOnly,
  ])

  /// The format of `keys`. Its error messages go to the log, so they do not contain a key.
  private static let sourceList = Format<[Int: Source]> { node in
    guard case .mapping(let values) = node.content, (1...6).contains(values.count) else {
      throw node.error("'keys' must be a mapping of 1 to 6 IDs to keys")
    }
    let pairs = try values.readAll { value in
      guard let id = Int(value.key), (1...255).contains(id), "\(id)" == value.key else {
        throw value.error("a key's ID must be 1 to 255", atKey: true)
      }
      return (id, try source(value))
    }
    return Dictionary(pairs) { _, last in last }
  } write: { sources in
    let entries = sources.sorted { $0.key < $1.key }.map { id, source in
      switch source {
      case .text(let text): "\(id): \(String(decoding: text, as: UTF8.self).yamlString)"
      case .file(let path): "\(id): {file: \(path.yaml)}"
      case .credential(let name): "\(id): {credential: \(name.yaml)}"
      }
    }
    return "{\(entries.joined(separator: ", "))}"
  }

  private static func source(_ node: YAMLNode) throws -> Source {
    let hasOneKey = node.elements.count { !$0.isBlank } == 1
    if hasOneKey, let path = node["file"] { return .file(try Format.absolutePath.read(path)) }
    if hasOneKey, let name = node["credential"] {
      return .credential(try Format.credentialName.read(name))
    }
    // keepalived's `file:PATH` would otherwise be a key that is easy to guess.
    guard let text = node.text, !text.hasPrefix("file:") else {
      throw node.error("a key must be a string, {file: PATH}, or {credential: NAME}")
    }
    // Only the text is validated here, so any ID will do.
    guard Signing.Key(id: 1, text: text.utf8) != nil else { throw node.error(keyRule, hint: keyCommand) }
    return .text(Array(text.utf8))
  }
}
