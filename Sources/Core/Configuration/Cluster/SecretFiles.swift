// The secrets that a cluster file refers to, but does not contain.

extension ClusterConfiguration {
  /// The paths of the tokens for requests.
  ///
  /// - Parameter credentials: the directory with the credentials.
  public func tokenFiles(credentials: String) -> [String] {
    (virtualRouters.flatMap(\.notify) + alerts).compactMap(\.request?.secret).map { secret in
      switch secret {
      case .file(let path): path
      case .credential(let name): "\(credentials)/\(name)"
      }
    }
  }

  /// The paths of the tokens, the signing keys, and the passwords.
  public func secretFiles(credentials: String) -> [String] {
    tokenFiles(credentials: credentials) + (signing?.files ?? []) + credentialNames.map { "\(credentials)/\($0)" }
  }

  /// The credentials that vipd needs to start: those for signing keys and passwords.
  public var credentialNames: [String] {
    var names: Set<String> = []
    for case (_, .credential(let name)) in signing?.sources ?? [:] { names.insert(name) }
    for case .credential(let name)? in virtualRouters.map(\.password) { names.insert(name) }
    return names.sorted()
  }
}
