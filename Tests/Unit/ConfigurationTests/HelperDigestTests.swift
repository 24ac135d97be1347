import Testing

@testable import Configuration

/// The digest by which a helper finds a definition. During an upgrade, vipd and its helpers may differ in version.
@Suite("Digests for helpers")
struct HelperDigestTests {
  @Test("A script with a numeric argument has the same digest as in vipd 0.9")
  func numericArgument() {
    let text = """
      trackers:
        site: {script: [/bin/check, "443"]}
      """
    let digests = ClusterFile.parse(text: text, fileName: "test").validTrackers.map(\.digest)
    // FNV-1a of the lines `site` and `script: [/bin/check, 443]`.
    #expect(digests == ["2121bab75a90505b"])
  }
}
