import Glibc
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

  @Test(
    "A directory's name does not hide its owner", arguments: [#"\314\201\377"#, #"\314\201"#, #"\377"#],
    ["root", "daemon"])
  func unusualName(bytes: String, owner: String) throws {
    let directory = try TemporaryDirectory()
    let commands = "name=$PWD/$(printf '\(bytes)'); install -d -o \(owner) $name; : >$name/file; ln -s $name/file link"
    try TestProcess("/bin/sh", ["-ec", "cd \(directory.path); \(commands)"]).wait()
    let problem = withExtendedLifetime(directory) { FileTrust().problem(with: "\(directory.path)/link") }
    #expect((problem == nil) == (owner == "root"))
  }

  @Test("A script's argument is examined even if a combining mark follows its only slash")
  func combiningMarkInArgument() {
    let validation = ScriptValidation(["/bin/sh", "tmp/\u{301}missing"], user: "root")
    #expect(validation.refusal(for: Account(named: "root"))?.contains("other users could create it") == true)
  }

  @Test(
    "An open file is trusted only if its path still leads to it",
    arguments: [
      ("true", true), ("mv a b; ln -s b a", true), ("rm -r a", false), ("mv a b; touch a", false),
      ("mv a b; cp -r b a", false),
    ])
  func replacedPath(change: String, isTrusted: Bool) throws {
    let directory = try TemporaryDirectory()
    mkdir("\(directory.path)/a", 0o755)
    let path = try directory.file("a/file")
    var opened = stat()
    try #require(stat(path, &opened) == 0)
    try TestProcess("/bin/sh", ["-ec", "cd \(directory.path); \(change)"]).wait()
    let problem = withExtendedLifetime(directory) { FileTrust().problem(with: path, opened: opened) }
    #expect((problem == nil) == isTrusted)
  }

  @Test("Only vipctl shows the command that repairs a path with a space")
  func pathWithSpace() throws {
    let directory = try TemporaryDirectory()
    let validation = ScriptValidation([try directory.file("my check", mode: 0o777)], user: "root")
    let cause = "users other than root can change it"
    #expect(validation.refusal(for: Account(named: "root")) == "\(directory.path)/my…: \(cause) (see vipctl check)")
    #expect(validation.problem?.hasSuffix("(chmod go-w '\(directory.path)/my check')") == true)
  }
}
