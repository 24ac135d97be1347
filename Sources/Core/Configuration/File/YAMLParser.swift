// Parses YAML with libyaml. No other file uses libyaml.
//
// A cluster file needs little of YAML and may come from anywhere (`vipctl check`). So tags, several documents, and deep
// nesting are errors, and aliases have a limit, because a few bytes of them could expand to gigabytes.

import CLibyaml

/// Builds a tree from libyaml's events.
final class YAMLParser {
  /// The size limit of a file: 256 KiB, far more than a cluster file needs.
  static let maxBytes = 256 << 10
  /// The limit of what all aliases together may expand to. Each key and value counts with its text and a separator.
  static let maxAliasBytes: Int = 256 << 10
  private static let maxDepth = 16

  private let source: SourceText
  private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
  /// Errors that do not prevent reading the rest of the file.
  private var diagnostics = Diagnostics()
  /// The values by the names of their anchors. A value is added at its end, so it cannot contain itself.
  private var anchors: [String: YAMLNode] = [:]
  private var aliasBytes: Int = 0
  private var endOfLastEvent: SourcePosition = .start

  private init(_ source: SourceText) {
    self.source = source
    guard yaml_parser_initialize(parser) == 1 else { preconditionFailure("out of memory") }
    yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
  }

  deinit {
    yaml_parser_delete(parser)
    parser.deallocate()
  }

  /// The file's document. Errors after which the file can be read further are added to `diagnostics`.
  static func parse(_ source: SourceText, diagnostics: inout Diagnostics) throws -> YAMLNode {
    guard source.size <= maxBytes else {
      throw Diagnostics("the file has more than \(maxBytes) bytes", at: .start)
    }
    try source.requireText()
    let parser = YAMLParser(source)
    defer { diagnostics = parser.diagnostics }
    return try source.bytes.withUnsafeBufferPointer { bytes in
      yaml_parser_set_input_string(parser.parser, bytes.baseAddress, bytes.count)
      return try parser.document()
    }
  }

  private func document() throws -> YAMLNode {
    _ = try nextEvent()  // the start of the stream
    guard try nextEvent().type == YAML_DOCUMENT_START_EVENT else {
      throw Diagnostics("the file is empty", at: .start, hint: "start with 'cluster: NAME'")
    }
    var root = try restOfDocument()
    // Templates that are joined leave a `---` with nothing before or after it.
    while case let start = try nextEvent(), start.type == YAML_DOCUMENT_START_EVENT {
      let next = try restOfDocument()
      if next.isEmpty { continue }
      guard root.isEmpty else { throw Diagnostics("a second document is not allowed", at: start.position) }
      root = next
    }
    return root
  }

  private func restOfDocument() throws -> YAMLNode {
    let root = try node(from: try nextEvent(), depth: 1, key: "")
    _ = try nextEvent()  // the end of the document
    return root
  }

  /// Reads the value that begins with `event`.
  ///
  /// - Parameters:
  ///   - key: the key that has this value; empty for none.
  ///   - keyPosition: the position of that key; nil to use the position of the value.
  private func node(from event: Event, depth: Int, key: String, keyPosition: SourcePosition? = nil) throws -> YAMLNode {
    try requireDepth(depth, at: event.position)
    if event.hasTag {
      diagnostics.error(
        "tags (!name) are not supported", at: event.position,
        hint: "remove it; quote a string that starts with '!'")
    }
    let content: YAMLNode.Content
    switch event.type {
    case YAML_SEQUENCE_START_EVENT:
      content = .sequence(try elements(depth: depth + 1, key: key))
    case YAML_MAPPING_START_EVENT:
      content = .mapping(try values(depth: depth + 1))
    case YAML_ALIAS_EVENT:
      content = try expand(alias: event, depth: depth, key: key)
    default:
      try source.requireReadable(event.text, isPlain: event.isPlain, at: event.position)
      content = .scalar(event.text, isPlain: event.isPlain)
    }
    let position = event.position
    let node = YAMLNode(key: key, keyPosition: keyPosition ?? position, position: position, content: content)
    if let anchor = event.anchor { anchors[anchor] = node }
    return node
  }

  private func requireDepth(_ depth: Int, at position: SourcePosition) throws {
    guard depth <= Self.maxDepth else { throw failure("nested more than \(Self.maxDepth) levels deep", at: position) }
  }

  /// Reads the elements of a list, up to its end.
  private func elements(depth: Int, key: String) throws -> [YAMLNode] {
    var elements: [YAMLNode] = []
    while case let event = try nextEvent(), event.type != YAML_SEQUENCE_END_EVENT {
      elements.append(try node(from: event, depth: depth, key: key))
    }
    return elements
  }

  /// Reads the values of a mapping, up to its end. Of duplicate keys, the first one counts.
  private func values(depth: Int) throws -> [YAMLNode] {
    var values: [YAMLNode] = []
    var merged: [YAMLNode] = []
    var hasMergeKey: Bool = false
    var lineOfKey: [String: Int] = [:]
    while case let event = try nextEvent(), event.type != YAML_MAPPING_END_EVENT {
      let key = try node(from: event, depth: depth, key: "")
      let value = try node(from: try nextEvent(), depth: depth, key: key.text ?? "", keyPosition: key.position)
      switch key.content {
      case .scalar("<<", isPlain: true):
        // Programs disagree about which of two merge keys wins.
        if exchange(&hasMergeKey, with: true) {
          diagnostics.error(
            "a second merge key", at: key.position, hint: "write '<<: [*a, *b]', where the first one wins")
        }
        merged += valuesToMerge(from: value)
      case .scalar(let text, _):
        if let line = lineOfKey[text] {
          diagnostics.error("duplicate key \(text.quoted) (first on line \(line))", at: key.position)
        } else {
          lineOfKey[text] = key.position.line
          values.append(value)
        }
      case .sequence, .mapping:
        diagnostics.error("a key must be a string, not \(key.description)", at: key.position)
      case .unusable:
        break
      }
    }
    // The mapping's own keys override merged ones, and an earlier merged key overrides a later one.
    var keys = Set(lineOfKey.keys)
    for value in merged where keys.insert(value.key).inserted { values.append(value) }
    return values.sorted { $0.keyPosition < $1.keyPosition }
  }

  // MARK: Aliases

  /// The values in the mapping, or in the list of mappings, that follows the merge key `<<`.
  private func valuesToMerge(from node: YAMLNode) -> [YAMLNode] {
    var mappings = [node]
    if case .sequence(let elements) = node.content { mappings = elements }
    return mappings.flatMap { mapping -> [YAMLNode] in
      if case .mapping(let values) = mapping.content { return values }
      diagnostics.add(mapping.mismatch("a mapping, or an alias of one"))
      return []
    }
  }

  private func expand(alias: Event, depth: Int, key: String) throws -> YAMLNode.Content {
    guard let original = anchors[alias.text] else {
      // The message does not have the name, which may be a password that lacks its quotes.
      diagnostics.error(
        "this alias (*name) has no anchor (&name) before it", at: alias.position,
        hint: "quote a string that starts with '*'")
      return .unusable
    }
    return try copy(original, to: alias.position, depth: depth, key: key).content
  }

  /// A copy whose parts are all at the position of an alias. An error then points at the use that has caused it.
  private func copy(_ original: YAMLNode, to position: SourcePosition, depth: Int, key: String) throws -> YAMLNode {
    try requireDepth(depth, at: position)
    aliasBytes += (original.text?.utf8.count ?? 0) + 1
    guard aliasBytes <= Self.maxAliasBytes else {
      throw Diagnostics("the aliases expand to more than \(Self.maxAliasBytes) bytes", at: position)
    }
    var content = original.content
    switch content {
    case .sequence(let elements):
      content = .sequence(try elements.map { try copy($0, to: position, depth: depth + 1, key: key) })
    case .mapping(let values):
      for value in values { aliasBytes += value.key.utf8.count + 1 }
      content = .mapping(try values.map { try copy($0, to: position, depth: depth + 1, key: $0.key) })
    case .scalar, .unusable:
      break
    }
    return YAMLNode(key: key, keyPosition: position, position: position, content: content)
  }

  // MARK: libyaml

  private struct Event {
    let type: yaml_event_type_t
    let position: SourcePosition
    /// The text of a scalar, or the name in an alias.
    var text = ""
    var isPlain = false
    var anchor: String?
    var hasTag = false
  }

  private func nextEvent() throws -> Event {
    var event = yaml_event_t()
    guard yaml_parser_parse(parser, &event) == 1 else { throw syntaxError }
    defer { yaml_event_delete(&event) }
    endOfLastEvent = SourcePosition(event.end_mark)
    var result = Event(type: event.type, position: SourcePosition(event.start_mark))
    // `data` is a union. For scalars, lists, and mappings, it begins with the same two members: anchor and tag.
    let scalar = event.data.scalar
    if [YAML_SCALAR_EVENT, YAML_SEQUENCE_START_EVENT, YAML_MAPPING_START_EVENT].contains(event.type) {
      result.anchor = scalar.anchor.map { String(cString: $0) }
      result.hasTag = scalar.tag != nil
    }
    if event.type == YAML_ALIAS_EVENT { result.text = String(cString: event.data.alias.anchor) }
    if event.type == YAML_SCALAR_EVENT {
      result.text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
      result.isPlain = scalar.style == YAML_PLAIN_SCALAR_STYLE
    }
    return result
  }

  /// libyaml's error, with what it was reading, and where that began.
  private var syntaxError: Diagnostics {
    let state = parser.pointee
    guard let problem = state.problem else { return failure("out of memory", at: .start) }
    let position = SourcePosition(state.problem_mark)
    if let cause = source.lookalike(from: endOfLastEvent, throughLine: position.line) { return cause }
    guard let context = state.context else { return failure(String(cString: problem), at: position) }
    let start = SourcePosition(state.context_mark)
    let begun = start.line == position.line ? "" : " that began on line \(start.line)"
    return failure("\(String(cString: problem)) (\(String(cString: context))\(begun))", at: position)
  }

  private func failure(_ text: String, at position: SourcePosition) -> Diagnostics {
    switch source.scalar(at: position) {
    case "\t": Diagnostics("tabs are not allowed", at: position, hint: "replace each tab with spaces")
    case "`" where source.line(position.line).hasPrefix("```"):
      Diagnostics("a Markdown code fence is not YAML", at: position, hint: "delete the lines that begin with ```")
    case "@", "`", "%": Diagnostics("invalid YAML: \(text)", at: position, hint: "put the value in quotes")
    default: Diagnostics("invalid YAML: \(text)", at: position)
    }
  }
}

extension SourcePosition {
  /// libyaml counts from 0.
  fileprivate init(_ mark: yaml_mark_t) { self.init(line: Int(mark.line) + 1, column: Int(mark.column) + 1) }
}
