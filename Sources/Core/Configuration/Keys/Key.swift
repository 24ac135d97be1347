// Every key of the cluster file is declared once, as a `Key` in the `Mapping` of its type: `ClusterConfiguration.keys`,
// `VirtualRouterEntry.keys`, and so on. The parser, the writer, the hints for misspelled keys, `vipctl explain`, and the
// documentation use these declarations.

/// A key whose value becomes a part of a `Target`.
struct Key<Target>: Sendable {
  let name: String
  /// A file without a required key is invalid.
  let isRequired: Bool
  /// A value that an admin could write.
  let example: String
  /// What the key does, for the documentation. Text in back-quotes is what an admin types.
  let meaning: String
  /// Stores the key's value in the target, or throws `Diagnostics`.
  let read: @Sendable (YAMLNode, inout Target) throws -> Void
  /// The value as the file has it; nil to leave the key out. The second parameter has the defaults.
  let write: @Sendable (_ target: Target, _ defaults: Target) -> String?

  init(
    _ name: String, isRequired: Bool = false, example: String, _ meaning: String,
    read: @escaping @Sendable (YAMLNode, inout Target) throws -> Void,
    write: @escaping @Sendable (Target, Target) -> String? = { _, _ in nil }
  ) {
    self.name = name
    self.isRequired = isRequired
    self.example = example
    self.meaning = meaning
    self.read = read
    self.write = write
  }

  /// A key for a property.
  init<Value: Equatable & Sendable>(
    _ name: String, _ property: any WritableKeyPath<Target, Value> & Sendable, _ format: Format<Value>,
    isRequired: Bool = false, example: String, _ meaning: String
  ) {
    self.init(name, isRequired: isRequired, example: example, meaning) { node, target in
      target[keyPath: property] = try format.read(node)
    } write: { target, defaults in
      let value = target[keyPath: property]
      return isRequired || value != defaults[keyPath: property] ? format.write(value) : nil
    }
  }
}

extension Key {
  /// Whether this value means the same as a file without the key.
  fileprivate func isLeftOut(by value: YAMLNode) -> Bool {
    guard value.isBlank, !isRequired else { return false }
    switch name {
    // A template's missing variable must not remove the password, and `null` may be meant as one.
    case "password": return false
    // An empty list could mean none or the default, and a missing variable must not turn signing off.
    case "nodes", "when", "signing": return value.text?.isYAMLNull == true
    default: return true
    }
  }
}

/// The keys of one type.
struct Mapping<Target: Sendable>: Sendable {
  /// The place in the file: `trackers.http`. Empty for the file itself.
  let path: String
  /// The heading in the documentation.
  let title: String
  /// The value that reading starts from. The properties of required keys have placeholders here.
  let defaults: Target
  let keys: [Key<Target>]
  /// Checks the rules that concern several keys, after each key was read without an error.
  var finish: @Sendable (YAMLNode, inout Target) throws -> Void = { _, _ in }

  /// Reads the values in the order of ``keys``. Throws `Diagnostics` with all unknown, invalid, and missing keys.
  func read(_ node: YAMLNode) throws -> Target {
    var target = defaults
    var diagnostics = Diagnostics()
    var suggested: Set<String> = []
    for value in try values(in: node) where !keys.contains(where: { $0.name == value.key }) {
      let nearest = keyWithoutBlank(in: value.key) ?? NearestWord.to(value.key, among: keys.map(\.name))
      if let nearest { suggested.insert(nearest) }
      diagnostics.error(
        "unknown key \(value.key.quoted)", at: value.keyPosition,
        hint: TypingMistake.hint(for: value.key) ?? blankHint(for: value.key) ?? hint(for: value.key, nearest: nearest))
    }
    for key in keys {
      let example = "for example: \(key.name): \(key.example)"
      if let value = node.written(key.name) {
        if key.isLeftOut(by: value) { continue }
        diagnostics.collect(hint: example) { try key.read(value, &target) }
      } else if key.isRequired, !suggested.contains(key.name) {
        diagnostics.error("missing key '\(key.name)'", at: node.position, hint: example)
      }
    }
    try diagnostics.throwIfAny()
    try finish(node, &target)
    return target
  }

  private func values(in node: YAMLNode) throws -> [YAMLNode] {
    if case .mapping(let values) = node.content { return values }
    if node.isEmpty { return [] }
    let example: String? = keys.first.map { "for example: \($0.name): \($0.example)" }
    throw node.mismatch("a mapping (key: value)", hint: node.text.flatMap(blankHint) ?? example)
  }

  /// YAML reads `tcp:443` as one word.
  func blankHint(for word: String) -> String? {
    keyWithoutBlank(in: word).map { "write a colon and a blank after the key: '\($0): …'" }
  }

  private func keyWithoutBlank(in word: String) -> String? {
    keys.map(\.name).first { (word.hasPrefix("\($0):") || word.hasPrefix("\($0)=")) && !word.hasPrefix("\($0)://") }
  }

  /// Where a key belongs that other mappings have: those next to this one, if there are any.
  private func placementHint(for word: String) -> String? {
    let own: [Substring] = path.split(separator: ".")
    let homes: [[Substring]] = ClusterFileReference().paths(of: word).map { $0.split(separator: ".").dropLast() }
    let children: [[Substring]] = homes.filter { $0.count == own.count + 1 && $0.starts(with: own) }
    if children.isEmpty, let name = own.last, homes.contains(own.dropLast()) {
      return "it belongs one level up, beside '\(name)' (check the indentation)"
    }
    let places: [String] = (children.isEmpty ? homes : children).map { home in
      home.isEmpty
        ? "at the top level" : "below '\(children.isEmpty ? home.joined(separator: ".") : String(home[own.count]))'"
    }
    return places.isEmpty ? nil : "it belongs \(places.joined(separator: " or "))"
  }

  /// The hint for an unknown key, which may be misspelled, or one of keepalived's.
  private func hint(for word: String, nearest: String?) -> String {
    let names = keys.map(\.name)
    let translatable = translations.filter { names.contains($0.key) }
    let meant = NearestWord.to(word, among: names + translatable.map(\.keyword))
    if let translation = translatable.first(where: { $0.keyword == meant }) {
      return "for keepalived's '\(translation.line)', write '\(translation.key): \(translation.value)'"
    }
    let ours: String? = keywordHints[word.lowercased()].flatMap { names.contains($0) ? $0 : nil }
    // `address` is a key elsewhere, but probably meant `addresses`.
    let isPlural: Bool = nearest?.hasPrefix(word) == true || nearest.map(word.hasPrefix) == true
    if ours == nil, !isPlural, let placement = placementHint(for: word) { return placement }
    if let nearest { return "did you mean '\(nearest)'?" }
    if let ours { return "use '\(ours)'" }
    return "the keys here are \(names.sorted().joined(separator: ", "))"
  }

  /// `key: value` for every value that is not the default.
  func lines(for target: Target) -> [String] {
    keys.compactMap { key in key.write(target, defaults).map { "\(key.name): \($0)" } }
  }

  /// The target on one line: `{key: value, …}`.
  func inline(_ target: Target) -> String { "{\(lines(for: target).joined(separator: ", "))}" }
}

/// keepalived's words whose counterpart needs another value, each with an example in both forms.
private let translations = [
  (keyword: "advert_int", line: "advert_int 1", key: "interval", value: "1s"),
  (keyword: "nopreempt", line: "nopreempt", key: "preempt", value: "false"),
  (keyword: "preempt_delay", line: "preempt_delay 30", key: "preempt", value: "{after: 30s}"),
]

/// keepalived's words and other first guesses, with the keys of the cluster file.
private let keywordHints = [
  "auth_pass": "password",
  "command": "script",
  "dev": "interface",
  "gateway": "via",
  "id": "vrid",
  "ip": "address",
  "name": "cluster",
  "priorities": "priority",
  "router_id": "name",
  "track_process": "track",
  "track_script": "track",
  "trackers": "track",
  "unicast_peer": "nodes",
  "unicast_src_ip": "address",
  "script_user": "user",
  "vip": "addresses",
  "vips": "addresses",
  "virtual_ipaddress": "addresses",
  "virtual_router_id": "vrid",
  "virtual_routes": "routes",
  "vrrp_instance": "virtual_routers",
  "vrrp_script": "trackers",
]
