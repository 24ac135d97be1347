/// The cluster key of a test bed. Each host has it as a credential, as if an admin had copied it there.
public enum TestbedKey {
  /// What `$CREDENTIALS_DIRECTORY` is for each program on a host.
  public static let directory = "/run/keys"
  public static let path = "\(directory)/vipd-key"
  /// No secret: the hosts have no connection to any real network.
  public static let text = String(repeating: "5a", count: 32)
}

extension TestbedNode {
  /// Replaces the host's key file.
  public func writeKeys(_ lines: [String]) throws(TestbedError) {
    try write(lines.joined(separator: "\n") + "\n", toRun: String(TestbedKey.path.trimmingPrefix("/run/")))
  }

  public func removeKey() throws(TestbedError) { try require("rm", [TestbedKey.path]) }
}
