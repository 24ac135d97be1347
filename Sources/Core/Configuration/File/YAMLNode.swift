/// A YAML document as a tree in which every value has its position. Scalars stay text: the format of a key decides
/// whether `12` is a number, so that YAML's own rules for `off`, `012`, and `1:30` do not apply.
struct YAMLNode: Sendable {
  /// The key that has this value. An element of a list has the key of the list. Empty for the whole file.
  let key: String
  let keyPosition: SourcePosition
  let position: SourcePosition
  let content: Content

  enum Content: Sendable {
    /// `isPlain` is false for quoted and block scalars.
    case scalar(String, isPlain: Bool)
    case sequence([YAMLNode])
    case mapping([YAMLNode])
    /// A value that the parser has already reported as an error.
    case unusable
  }

  /// Whether the file has no value here: `key:`, `key: ~`, or `key: null`, also as `Null` or `NULL`.
  var isEmpty: Bool {
    guard case .scalar(let text, isPlain: true) = content else { return false }
    return text.isEmpty || text.isYAMLNull
  }

  /// Whether the value is ``isEmpty`` or `[]`, as templates write a key that is not used.
  var isBlank: Bool {
    if case .sequence(let elements) = content { elements.isEmpty } else { isEmpty }
  }

  /// The text of a scalar; nil for lists and mappings.
  var text: String? {
    if case .scalar(let text, _) = content { text } else { nil }
  }

  /// What the file has, for "must be …, not …".
  var description: String {
    switch content {
    case .scalar(let text, _): isEmpty ? "nothing" : text.quoted
    case .sequence: "a list"
    case .mapping: "a mapping (key: value)"
    case .unusable: "an unsupported value"
    }
  }

  /// The elements of a list, the values of a mapping, or this node itself.
  var elements: [YAMLNode] {
    switch content {
    case .sequence(let nodes), .mapping(let nodes): nodes
    case .scalar, .unusable: [self]
    }
  }

  /// The ``elements`` of a key's value; empty if there is no such key.
  func entries(of key: String) -> [YAMLNode] { self[key]?.elements ?? [] }

  /// The value of a key; nil if there is no such key, or if its value is blank.
  subscript(key: String) -> YAMLNode? {
    guard let value = written(key), !value.isBlank else { return nil }
    return value
  }

  /// The value of a key, even a blank one; nil if there is no such key.
  func written(_ key: String) -> YAMLNode? {
    guard case .mapping(let values) = content else { return nil }
    return values.first { $0.key == key }
  }
}

extension String {
  /// Whether YAML reads the text as null, unless it is quoted. YAML 1.2 §10.3.2
  var isYAMLNull: Bool { ["~", "null", "Null", "NULL"].contains(self) }

  /// The text for a message: in single quotes, at most 60 characters long, without characters that would disturb a
  /// terminal.
  var quoted: String {
    let limit = 60
    let shown = unicodeScalars.prefix(limit).map(\.displayed).joined()
    return "'\(shown)\(unicodeScalars.count > limit ? "…" : "")'"
  }
}

extension Unicode.Scalar {
  /// The character, or an escape if it would disturb a terminal.
  var displayed: String { properties.isPrintable ? String(self) : "\\u{\(String(value, radix: 16))}" }
}

extension Unicode.Scalar.Properties {
  /// False for control, format, surrogate, private, and unassigned characters, and for line and paragraph separators.
  var isPrintable: Bool {
    switch generalCategory {
    case .control, .format, .surrogate, .privateUse, .unassigned, .lineSeparator, .paragraphSeparator: false
    default: true
    }
  }
}
