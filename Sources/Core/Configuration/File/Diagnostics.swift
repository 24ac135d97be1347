// The errors and warnings that are found while a file is read. They are collected, so that one run reports every error
// in a file.

struct Problems: Error {
  /// The findings so far. `ClusterFile` adds the file's name and the source line at the end.
  var diagnostics: [Diagnostic] = []

  /// An error without diagnostics. It ends the reading of a value that the parser has reported already.
  static let alreadyReported = Problems()

  init() {}

  init(_ message: String, at position: SourcePosition, hint: String? = nil) { error(message, at: position, hint: hint) }

  var haveErrors: Bool { diagnostics.contains { $0.severity == .error } }

  mutating func add(_ other: Problems) { diagnostics += other.diagnostics }

  mutating func error(_ message: String, at position: SourcePosition?, hint: String? = nil) {
    diagnostics.append(Diagnostic(position: position ?? .start, message: message, hint: hint))
  }

  mutating func warn(_ message: String, at position: SourcePosition?, details: [String] = [], hint: String? = nil) {
    diagnostics.append(
      Diagnostic(severity: .warning, position: position ?? .start, message: message, details: details, hint: hint))
  }

  mutating func error(_ message: String, at node: YAMLNode?, hint: String? = nil) {
    error(message, at: node?.position, hint: hint)
  }

  mutating func warn(_ message: String, at node: YAMLNode?, hint: String? = nil) {
    warn(message, at: node?.position, hint: hint)
  }

  /// Returns the result of `read`. If `read` throws, adds its problems to these, and returns nil.
  /// - Parameter hint: for the problems that have none.
  mutating func collect<Value>(hint: String? = nil, _ read: () throws -> Value) -> Value? {
    do {
      return try read()
    } catch {
      for var diagnostic in (error as? Problems)?.diagnostics ?? [] {
        diagnostic.hint = diagnostic.hint ?? hint
        diagnostics.append(diagnostic)
      }
      return nil
    }
  }

  func throwIfAny() throws {
    guard diagnostics.isEmpty else { throw self }
  }
}

extension YAMLNode {
  /// An error that points at this value. It points at the value's key instead if the value is empty, or with `atKey`.
  func error(_ message: String, atKey: Bool = false, hint: String? = nil) -> Problems {
    Problems(message, at: atKey || isEmpty ? keyPosition : position, hint: hint)
  }

  /// The error that this value is not what its key needs. It is empty if the parser has reported the value already.
  ///
  /// - Parameter expected: the values that are allowed, in words that follow "must be".
  func mismatch(_ expected: String, hint: String? = nil) -> Problems {
    if case .unusable = content { return .alreadyReported }
    if isEmpty || text == "" { return error("'\(key)' has no value", hint: hint) }
    let subject = key.isEmpty ? "the file" : "'\(key)'"
    return error("\(subject) must be \(expected), not \(description)", hint: hint)
  }

  /// Reads every element of a list.
  func readElements<Value>(_ read: (YAMLNode) throws -> Value) throws -> [Value] {
    guard case .sequence(let elements) = content else { throw mismatch("a list") }
    return try elements.readAll(read)
  }
}

extension [YAMLNode] {
  /// Reads every node, also after an error, and then throws all errors together.
  func readAll<Value>(_ read: (YAMLNode) throws -> Value) throws -> [Value] {
    var problems = Problems()
    let values = compactMap { node in problems.collect { try read(node) } }
    try problems.throwIfAny()
    return values
  }
}
