// Warnings about hooks and alerts that are valid, but probably mean something else.

import TextOutput

extension Diagnostics {
  mutating func checkHooks(_ hooks: [ClusterConfiguration.Program], at place: YAMLNode?) {
    guard let place else { return }
    var entries: [YAMLNode] = [place]
    if case .sequence(let elements) = place.content {
      checkPathsOnOwnLines(elements)
      entries = elements
    }
    for (hook, entry) in zip(hooks, entries) {
      checkArguments(of: hook, at: entry["run"] ?? entry)
      guard let request = hook.request else { continue }
      checkBraces(in: request, around: ClusterConfiguration.Request.placeholders, at: entry["http"])
    }
  }

  mutating func checkAlert(_ request: ClusterConfiguration.Request, at place: YAMLNode?) {
    if checkBraces(in: request, around: ClusterConfiguration.Request.alertPlaceholders, at: place) { return }
    guard Set(request.usedPlaceholders).isDisjoint(with: ["status", "level", "holders"]) else { return }
    warn(
      "this request is the same for each alert, and for each recovery", at: place,
      hint: #"add the message: body: "${status}""#)
  }

  /// Only a request has placeholders, and only a shell expands variables.
  mutating func checkArguments(of program: ClusterConfiguration.Program, at place: YAMLNode) {
    let names: [String] = ClusterConfiguration.Request.placeholders + ClusterConfiguration.Request.alertPlaceholders
    let spellings: [String] = ["$VIPD_", "${VIPD_"] + names.map { "${\($0)}" }
    guard !program.command.contains(where: { $0.baseName.hasSuffix("sh") || $0 == "-c" }),
      program.command.contains(where: { word in spellings.contains { word.contains($0) } })
    else { return }
    warn(
      "a program gets its arguments as they are, without placeholders or variables", at: place,
      hint: "use 'http', or read the variables VIPD_… in a script")
  }

  private mutating func checkPathsOnOwnLines(_ words: [YAMLNode]) {
    guard words.count > 1, words[0].position.line != words[1].position.line, words[1].text?.isAbsolutePath == true,
      let first = words[0].text,
      first.baseName.wholeMatch(of: /(ba|da|k|z)?sh|python[\d.]*|perl|ruby|env|nice|setsid/) == nil
    else { return }
    warn(
      "this path is an argument of the first program, and not a second hook", at: words[1],
      hint: "for several hooks, write '- run: PATH' for each; for an argument, put the whole list below 'run'")
  }

  /// Returns whether the request has a name such as `$status`, which is sent as it is.
  @discardableResult
  private mutating func checkBraces(
    in request: ClusterConfiguration.Request, around names: [String], at place: YAMLNode?
  )
    -> Bool
  {
    let words: [Substring] = request.templates.flatMap {
      $0.split(separator: "$", omittingEmptySubsequences: false).dropFirst()
    }
    let bare: Set<String> = Set(words.map { word in word.prefix { $0.isASCIIAlphanumeric || $0 == "_" }.lowercased() })
    let known: [String] = names + request.values.keys.sorted() + (request.secret == nil ? [] : ["secret"])
    guard let name = known.first(where: bare.contains) else { return false }
    warn("'$\(name)' is no placeholder, and is sent as it is", at: place, hint: "write '${\(name)}'")
    return true
  }
}
