/// The errors and warnings that are found while a file is read. They are collected, so that one run reports every error
/// in a file.
struct Diagnostics: Error {
  /// The findings so far. `ClusterFile` adds the file's name and the source line at the end.
  var all: [Diagnostic] = []

  /// An error without diagnostics. It ends the reading of a value that the parser has reported already.
  static let alreadyReported = Diagnostics()

  init() {}

  init(_ message: String, at position: SourcePosition, hint: String? = nil) { error(message, at: position, hint: hint) }

  var haveErrors: Bool { all.contains { $0.severity == .error } }

  /// The first errors and the first warnings, and a remark if some are left out.
  var limited: [Diagnostic] {
    [Diagnostic.Severity.error, .warning].flatMap { severity -> [Diagnostic] in
      let found = all.filter { $0.severity == severity }
      guard found.count > SizeLimits.diagnostics else { return found }
      // The search for warnings ends early, so their number is unknown.
      let total = severity == .error ? "\(found.count) errors" : "the warnings"
      let message = "only \(SizeLimits.diagnostics) of \(total) are shown"
      return [Diagnostic(severity: severity, position: .start, message: message)] + found.prefix(SizeLimits.diagnostics)
    }
  }

  mutating func add(_ other: Diagnostics) { all += other.all }

  mutating func error(_ message: String, at position: SourcePosition?, hint: String? = nil) {
    all.append(Diagnostic(position: position ?? .start, message: message, hint: hint))
  }

  mutating func warn(_ message: String, at position: SourcePosition?, details: [String] = [], hint: String? = nil) {
    all.append(
      Diagnostic(severity: .warning, position: position ?? .start, message: message, details: details, hint: hint))
  }

  mutating func error(_ message: String, at node: YAMLNode?, hint: String? = nil) {
    error(message, at: node?.position, hint: hint)
  }

  mutating func warn(_ message: String, at node: YAMLNode?, hint: String? = nil) {
    warn(message, at: node?.position, hint: hint)
  }

  /// Returns the result of `read`. If `read` throws, adds its diagnostics to these, and returns nil.
  /// - Parameter hint: for the diagnostics that have none.
  mutating func collect<Value>(hint: String? = nil, _ read: () throws -> Value) -> Value? {
    do {
      return try read()
    } catch {
      for var diagnostic in (error as? Diagnostics)?.all ?? [] {
        diagnostic.hint = diagnostic.hint ?? hint
        all.append(diagnostic)
      }
      return nil
    }
  }

  /// Returns the result of `read`. A hint that is not nil explains its errors better than their own.
  static func replacingHints<Value>(with hint: String?, _ read: () throws -> Value) throws -> Value {
    do {
      return try read()
    } catch var diagnostics as Diagnostics where hint != nil {
      for index in diagnostics.all.indices { diagnostics.all[index].hint = hint }
      throw diagnostics
    }
  }

  func throwIfAny() throws {
    guard all.isEmpty else { throw self }
  }
}

extension YAMLNode {
  /// An error that points at this value. It points at the value's key instead if the value is empty, or with `atKey`.
  func error(_ message: String, atKey: Bool = false, hint: String? = nil) -> Diagnostics {
    Diagnostics(message, at: atKey || isEmpty ? keyPosition : position, hint: hint)
  }

  /// The error that this value is not what its key needs. It is empty if the parser has reported the value already.
  ///
  /// - Parameters:
  ///   - expected: the values that are allowed, in words that follow "must be".
  ///   - found: what to say in place of the value, if that may contain a secret.
  func mismatch(_ expected: String, found: String? = nil, hint: String? = nil) -> Diagnostics {
    if case .unusable = content { return .alreadyReported }
    if isEmpty || text == "" { return error("'\(key)' has no value", hint: hint) }
    let subject = key.isEmpty ? "the file" : "'\(key)'"
    return error(
      "\(subject) must be \(expected), not \(found ?? description)", hint: text.flatMap(TypingMistake.hint) ?? hint)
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
    var diagnostics = Diagnostics()
    let values = compactMap { node in diagnostics.collect { try read(node) } }
    try diagnostics.throwIfAny()
    return values
  }
}
