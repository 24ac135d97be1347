import HostTools
import TestTraits
import Testing

@testable import HealthChecks

/// The owners and modes with which a script may run as root or as a `user`.
@Suite("Trusted files", .needsRoot)
struct FileTrustTests {
  @Test(
    "A script is refused if anyone but root and its own user can change it",
    arguments: [
      ("root", "chmod g+w script", true),
      ("root", "chgrp daemon script", true),
      ("root", "chgrp daemon script; chmod g+w script", false),
      ("root", "chgrp daemon .; chmod g+w .", false),
      ("root", "chown daemon script", false),
      ("root", "chmod o+w script", false),
      ("root", "chmod o+w .", false),
      ("root", "chmod o+w,+t .", true),
      ("root", "chmod o+w,+t script", false),
      ("root", "rm script", true),
      ("root", "rm script; chmod o+w,+t .", false),
      ("daemon", "chown daemon:daemon script; chmod g+w script", true),
      ("daemon", "chown daemon:bin script; chmod g+w script", false),
      ("daemon", "chown bin script", false),
    ])
  func permissions(user: String, change: String, isTrusted: Bool) throws {
    let directory = try TemporaryDirectory()
    let script = try directory.file("script", "#!/bin/sh\n")
    try TestProcess("/bin/sh", ["-ec", "cd \(directory.path); \(change)"]).wait()
    let refusal = withExtendedLifetime(directory) {
      ScriptValidation([script], user: user).refusal(for: Account(named: user))
    }
    #expect((refusal == nil) == isTrusted, "\(refusal ?? "not refused")")
  }
}
