extension YAMLNode {
  /// Reads this node with `read`, and removes URLs from its errors, because vipd logs them. The path of a webhook is
  /// often its only secret. A mistyped URL cannot be split reliably, so only its scheme is kept.
  func readHidingURLs<Value>(_ read: (YAMLNode) throws -> Value) throws -> Value {
    do {
      return try read(self)
    } catch var diagnostics as Diagnostics {
      let urls = Dictionary(possibleURLs) { first, _ in first }
      for (index, diagnostic) in diagnostics.all.enumerated() {
        guard let url = urls[diagnostic.position] else { continue }
        let scheme = url.prefixMatch(of: #/[A-Za-z]+:/+/#)?.output ?? ""
        diagnostics.all[index].message.replace(url.quoted, with: "'\(scheme)…' (hidden, as it may be a secret)")
      }
      throw diagnostics
    }
  }

  /// The texts in this node that may be meant as a URL. Keys count too, because YAML reads `{url:https://…}` as a key.
  private var possibleURLs: [(SourcePosition, String)] {
    var found = key.resemblesURL ? [(keyPosition, key)] : []
    switch content {
    case .scalar(let text, _):
      if key == "url" || text.resemblesURL { found.append((position, text)) }
    case .sequence(let nodes), .mapping(let nodes): found += nodes.flatMap(\.possibleURLs)
    case .unusable: break
    }
    return found
  }
}

extension String {
  fileprivate var resemblesURL: Bool {
    let isFilePath = hasPrefix("/") || hasPrefix(".")
    return !isFilePath && contains("/")
  }
}
