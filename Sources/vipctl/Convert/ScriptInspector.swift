// What a conversion can find out about scripts and users on the host where it runs. The caller reads the files.

/// The conversion's access to this host's scripts and users. The default reads nothing.
public struct ScriptInspector: Sendable {
  /// A command in a keepalived.conf.
  public struct Script: Sendable {
    public let command: [String]
    /// The user, as the cluster file has it.
    public let user: String?
    /// The path of the file that has the command, and that of the host's keepalived.conf, which may include it.
    public let file: String
    public let mainFile: String
    public let isTracker: Bool
  }

  /// What was found out about one command.
  public struct Result: Sendable {
    /// Why vipd would not run the script, and what must be changed in it.
    public var warnings: [String] = []
    /// The command line, and the scripts that were found.
    public var texts: [String] = []

    public init(warnings: [String] = [], texts: [String] = []) {
      self.warnings = warnings
      self.texts = texts
    }
  }

  /// Whether the user keepalived_script exists.
  var hasDefaultUser: Bool
  /// Whether the keepalived.conf at a path is this host's own. Copies of its scripts are ignored then.
  var isOwn: @Sendable (String) -> Bool
  var inspect: @Sendable (Script) -> Result

  public init(
    hasDefaultUser: Bool = false, isOwn: @escaping @Sendable (String) -> Bool = { _ in false },
    inspect: @escaping @Sendable (Script) -> Result = { script in
      Result(texts: [script.command.joined(separator: " ")])
    }
  ) {
    self.hasDefaultUser = hasDefaultUser
    self.isOwn = isOwn
    self.inspect = inspect
  }
}
