/// The error for a key that the previous minor version accepted. It says what to write instead.
public struct RemovedKey {
  public let message: String
  public let hint: String
  /// The required key that a file with this one may lack. Its absence is not a second error.
  private(set) var replacement: String?

  /// Nil unless `key` was removed from the mapping at `path`.
  public init?(_ key: String, in path: String) {
    switch (path, key) {
    case ("", "labels"):
      message = "'labels' was withdrawn, and vipd no longer reads Docker labels"
      hint =
        "list each address under 'virtual_routers', with a tracker such as 'docker: {service: NAME}' or "
        + "'docker: {container: NAME}'"
      replacement = "virtual_routers"
    case ("", "spread"):
      message = "'spread' was withdrawn"
      hint = "remove it; to spread the addresses, list 'nodes' in each virtual router, with the preferred node first"
    default: return nil
    }
  }
}
