// Which users may run commands. SystemTests checks the kernel's credentials with real accounts.

import Dispatch
import Glibc
import TestTraits
import Testing

@testable import Daemon

@Suite("Who may run commands", .usesRealTime)
struct ControlCallerTests {
  struct Example: Sendable, CustomTestStringConvertible {
    var user: UInt32
    var groups: Set<UInt32>
    var owner: UInt32?
    /// The ID of the admins' group; nil if there is none.
    var admins: UInt32?
    var allowed: Bool
    var testDescription: String { "user \(user) in \(groups.sorted()), owner \(owner.map(String.init) ?? "none")" }
  }

  @Test(
    "Only root, admins, and the user who started the daemon may give commands",
    arguments: [
      Example(user: 0, groups: [0], admins: 900, allowed: true),
      Example(user: 0, groups: [0], admins: nil, allowed: true),
      Example(user: 1000, groups: [1000, 900], admins: 900, allowed: true),
      Example(user: 1000, groups: [900], admins: 900, allowed: true),
      Example(user: 1000, groups: [1000, 901], admins: 900, allowed: false),
      Example(user: 1000, groups: [1000], admins: nil, allowed: false),
      // The service's own user, which also runs its scripts and hooks.
      Example(user: 999, groups: [999], owner: nil, admins: 900, allowed: false),
      // A daemon that a regular user has started.
      Example(user: 1000, groups: [1000], owner: 1000, admins: nil, allowed: true),
      Example(user: 1001, groups: [1000], owner: 1000, admins: nil, allowed: false),
    ])
  func authority(_ example: Example) {
    let permissions = ControlPermissions(owner: example.owner) { example.admins }
    let caller = PeerCredentials(user: example.user, groups: example.groups)
    #expect((permissions.refusal(of: caller, to: "drain") == nil) == example.allowed)
  }

  @Test("A server with groups that does not respond delays only the commands of other users", .needs(.curl), .needsRoot)
  func slowGroups() async throws {
    let gate = DispatchSemaphore(value: 0)
    let permissions = ControlPermissions {
      gate.wait()
      return nil
    }
    try await withServer(permissions: permissions) { server in
      chmod(server.path, 0o666)
      chmod(String(server.path.dropLast("/vipd.sock".count)), 0o755)
      let command =
        "exec setpriv --reuid=65534 --clear-groups curl -sS -X POST --unix-socket \(server.path) http://vipd/v1/reload"
      let client = try #require(popen(command, "r"))
      for _ in 1...20 {
        #expect(try await server.ask("GET", "/v1/status", .unix).status == 200)
        #expect(try await server.ask("POST", "/v1/resume", .unix).status == 200)
      }
      gate.signal()
      var answer = [UInt8](repeating: 0, count: 1000)
      answer.removeLast(1000 - fread(&answer, 1, answer.count, client))
      pclose(client)
      #expect(String(decoding: answer, as: UTF8.self).contains("nobody may not reload"))
    }
  }

  @Test("The error names the user, the command, and the fix")
  func words() {
    let refusal = ControlPermissions().refusal(of: PeerCredentials(user: 4_000_000_000, groups: []), to: "drain")
    #expect(
      refusal
        == "user 4000000000 may not drain: only root and members of the group vipd-admin may"
        + " (usermod -aG vipd-admin NAME, then log in again)")
  }
}
