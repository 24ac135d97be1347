/// The limits of the inputs and reports of `vipctl check` and `vipctl convert`. They bound time and memory, and are far
/// above what a cluster needs. reference/Limits.md states them.
public enum SizeLimits {
  public static let nodes: Int = 32
  /// Each virtual router may have a network of its own, with both families.
  static let addressesOfNode: Int = 512
  static let trackers: Int = 32
  /// One for each VRID.
  public static let virtualRouters: Int = 255
  public static let virtualAddresses: Int = 2000
  public static let routes: Int = 2000
  static let hooks: Int = 4000
  /// All alerts are delivered at the same time, and their scripts share a helper with the health checks.
  static let alerts: Int = 16
  /// The number of errors, and of warnings, that are shown. A few aliases can repeat one mistake thousands of times.
  public static let diagnostics: Int = 100
  /// After this much text about virtual routers, the summary has only the addresses of the others.
  static let summaryBytes: Int = 128 << 10

  // For one host's keepalived.conf, with all that it includes and expands to.
  public static let keepalivedBytes: Int = 8 << 20
  public static let keepalivedLines: Int = 200_000
  public static let keepalivedIncludes: Int = 5000
  public static let keepalivedBlocks: Int = 1000
  public static let keepalivedDepth: Int = 32
}
