import TextOutput

/// The parts of a cluster file whose text must stay out of the log: the sections with secrets, and each URL elsewhere.
///
/// After a typing error, any value or key in those sections may be a secret or the URL of a webhook. So a logged error
/// quotes only vipd's own words. `vipctl check` shows everything, because its user can read the file.
struct SecretSections {
  private typealias Request = ClusterConfiguration.Request

  private static let ellipsis = "'…'"
  private static let maxSearchedTexts: Int = 200
  private static let endOfFile = SourcePosition(line: .max, column: .max)
  private static let sectionKeys = ["alerts", "notify", "password", "signing"]
  /// The keys outside those sections whose value may have a secret.
  private static let valueKeys: [String] = sectionKeys + ["http", "url", "script", "body"]
  private static let ownWords: Set<String> = {
    let program = ClusterConfiguration.Program.keys
    let request = Request.keys
    let secret = Request.Secret.keys
    let signing = SigningEntry.keys
    let names = [
      sectionKeys, program.keys.map(\.name), request.keys.map(\.name), secret.keys.map(\.name),
      signing.keys.map(\.name),
    ]
    let values = [
      "active", "backup", "fault", "stop", "true", "false", "root: true", "version: 2", "enforce", "permissive",
      "receive-only", "time", "monotonic",
    ]
    return Set((names + [values]).joined().map(\.quoted))
  }()

  private var ranges: [Range<SourcePosition>] = []
  /// The keys and values that an error at each position may quote.
  private var texts: [SourcePosition: [String]] = [:]
  /// The keys and values anywhere in the file that were probably meant as a URL, which may have a token.
  private var urls: [SourcePosition: [String]] = [:]

  /// The keys without a value that may be the rest of a secret after a comma.
  private var cutOffKeys: Set<SourcePosition> = []

  init() {}

  init(of root: YAMLNode) { collect(root, upTo: Self.endOfFile, isSecret: false) }

  /// The diagnostic, with a message for the log if it is an error in one of the sections, or quotes a URL.
  func concealing(_ diagnostic: Diagnostic) -> Diagnostic {
    // A section from an alias has no range, because all its parts are at one position.
    let isInSection = texts[diagnostic.position] != nil || ranges.contains { $0.contains(diagnostic.position) }
    guard diagnostic.severity == .error, isInSection else { return concealingURLs(in: diagnostic) }
    // Whole texts go first, because they may contain quotation marks.
    let message: String = Self.hiding(texts[diagnostic.position] ?? [], in: diagnostic.message, except: Self.ownWords)
    var concealed = diagnostic
    if cutOffKeys.contains(diagnostic.position) {
      concealed.hint = "in braces, a comma ends a value: put the value before this in quotation marks"
    }
    concealed.concealedMessage = message.replacing(quotedText) { match in
      Self.ownWords.contains(String(match.quotation)) ? match.0 : match.space + Self.ellipsis
    }
    return concealed
  }

  private func concealingURLs(in diagnostic: Diagnostic) -> Diagnostic {
    let message: String = Self.hiding(urls[diagnostic.position] ?? [], in: diagnostic.message, except: [])
    var concealed = diagnostic
    if message != diagnostic.message { concealed.concealedMessage = printable(message.hidingPasswords) }
    return concealed
  }

  /// The message without its quotations of these texts. An alias can put thousands of texts at one position. The message
  /// then ends at its first quotation, because a search for each text would take seconds.
  private static func hiding(_ texts: [String], in message: String, except harmless: Set<String>) -> String {
    guard texts.count <= maxSearchedTexts else {
      guard let start = message.unicodeScalars.firstIndex(of: "'") else { return message }
      return String(message.unicodeScalars[..<start]) + ellipsis
    }
    var hidden: String = message
    for quotation in texts.map(\.quoted) where !harmless.contains(quotation) {
      hidden.replace(quotation, with: ellipsis)
    }
    return hidden
  }

  /// - Parameter end: where the next key or element after `node` begins.
  private mutating func collect(_ node: YAMLNode, upTo end: SourcePosition, isSecret isInSection: Bool) {
    // Without the colon or the space, as in `{password:s3cret}`, the value becomes a part of the key.
    let firstWord = node.key.prefix { $0 != ":" && $0 != " " }
    let isSecret = isInSection || Self.sectionKeys.contains(String(firstWord))
    if isSecret, !isInSection { ranges.append(node.keyPosition..<max(end, node.keyPosition)) }
    if isSecret {
      texts[node.keyPosition, default: []].append(node.key)
      if let text = node.text { texts[node.position, default: []].append(text) }
    }
    if node.key.contains("://") { urls[node.keyPosition, default: []].append(node.key) }
    if let text = node.text, text.contains("://") || ["http", "url"].contains(node.key) {
      urls[node.position, default: []].append(text)
    }
    switch node.content {
    case .sequence(let children), .mapping(let children):
      let ends = children.dropFirst().map(\.keyPosition) + [end]
      // In braces, a comma ends a value without quotes, and YAML reads the rest as the next keys.
      var lineOfSecret: Int?
      for (child, end) in zip(children, ends) {
        let mayBeRest: Bool = child.keyPosition.line == lineOfSecret && child.keyPosition >= node.position
        if mayBeRest, child.text == "" { cutOffKeys.insert(child.keyPosition) }
        collect(child, upTo: end, isSecret: isSecret || mayBeRest)
        guard case .mapping = node.content, case .scalar(let text, isPlain: true) = child.content else { continue }
        guard isSecret || Self.valueKeys.contains(child.key) || text.contains("://") else { continue }
        let line: Int = child.position.line
        let column: Int = child.position.column
        lineOfSecret = line
        // The tree lacks a duplicate key.
        ranges.append(SourcePosition(line: line, column: column + 1)..<SourcePosition(line: line, column: .max))
      }
    case .scalar, .unusable: break
    }
  }
}

private nonisolated(unsafe) let quotedText: Regex<(Substring, space: Substring, quotation: Substring)> =
  #/(?<space>^| )(?<quotation>'.*?')(?=[ ,:;]|$)/#
