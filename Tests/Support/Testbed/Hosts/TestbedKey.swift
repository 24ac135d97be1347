// The cluster key of a test bed. Each host has it as a credential, as if an admin had copied it there.

package enum TestbedKey {
  /// What `$CREDENTIALS_DIRECTORY` is for each program on a host.
  package static let directory = "/run/keys"
  package static let path = "\(directory)/vipd-key"
  /// No secret: the hosts have no connection to any real network.
  package static let text = String(repeating: "5a", count: 32)
}

extension TestbedNode {
  /// Replaces the host's key file.
  package func writeKeys(_ lines: [String]) throws(TestbedError) {
    try write(lines.joined(separator: "\n") + "\n", toRun: String(TestbedKey.path.trimmingPrefix("/run/")))
  }

  package func removeKey() throws(TestbedError) { try require("rm", [TestbedKey.path]) }
}
