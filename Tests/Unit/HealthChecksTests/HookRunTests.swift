import Glibc
import HostTools
import TestTraits
import Testing
import Watches

@testable import HealthChecks

/// One run of a hook: its arguments, environment, and input, its exit status, and its timeout.
@Suite("Hook runs", .usesRealTime)
struct HookRunTests {
  private let host = TrackerHost(descriptors: CheckLoop.shared)

  @Test("A hook gets its arguments, environment, and input")
  func input() async throws {
    let directory = try TemporaryDirectory()
    let program = try directory.file(
      "hook", "#!/bin/sh\nprintf '%s|' \"$1\" \"$VIPD_STATE\" >\(directory.path)/heard; cat >>\(directory.path)/heard\n"
    )
    let hook = Invocation([program, "a b"], environment: ["VIPD_STATE": "active"], input: Array("{}\n".utf8))
    #expect(await host.run(hook, timeout: .seconds(60)) == nil)
    #expect(directory.text("heard") == "a b|active|{}\n")
  }

  @Test("A background job outlives its hook, and the hook does not wait for it")
  func backgroundJob() async throws {
    let directory = try TemporaryDirectory()
    let job = "cd \(directory.path); (for _ in $(seq 600); do [ -e go ] && break; sleep 0.1; done; echo done >heard) &"
    #expect(await host.run(Invocation(["/bin/sh", "-c", job]), timeout: .seconds(30)) == nil)
    let wait = "cd \(directory.path); touch go; until [ -e heard ]; do sleep 0.1; done"
    #expect(await host.run(Invocation(["/bin/sh", "-c", wait]), timeout: .seconds(30)) == nil)
  }

  @Test("A hook can ignore a long input")
  func unread() async throws {
    let hook = Invocation(["/bin/true"], input: [UInt8](repeating: UInt8(ascii: "x"), count: 1 << 20))
    #expect(await host.run(hook, timeout: .seconds(60)) == nil)
  }

  @Test("A hook's failure names its cause")
  func failures() async throws {
    #expect(
      await host.run(Invocation(["/bin/sh", "-c", "echo oh; exit 2"]), timeout: .seconds(60))
        == "exit status 2 as user \(Account.ownName): “oh”")
    #expect(
      await host.run(Invocation(["/nowhere/hook"]), timeout: .seconds(60))?.contains("no such file") ?? false)
    let slow = await host.run(Invocation(["/bin/sh", "-c", "echo waiting; sleep 1000"]), timeout: .seconds(5))
    #expect(slow?.hasPrefix("timed out after 5s, process group killed") ?? false, "\(slow ?? "nothing")")
  }
}
