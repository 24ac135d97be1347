import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// What the README's two commands say before they build, to users and in containers that cannot run a cluster.
@Suite("The two commands for a clone", .runsClusters)
struct FirstCommandsTests {
  private static let asUser = "setpriv --reuid 2001 --regid 2001 --clear-groups"
  private static let asContainerRoot = "setpriv --bounding-set -sys_admin --inh-caps -sys_admin"

  /// Runs a line in a chroot, where the kernel refuses user namespaces.
  private func run(_ line: String) async throws -> CommandResult {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      try testbed.client.shareScripts()
      try testbed.client.perform("mount --rbind / /tmp")
      return try testbed.client.run("chroot", ["/tmp", "sh", "-c", "cd /run/clone && \(line)"])
    }
  }

  @Test(
    "A command that cannot make namespaces names the cause and the remedy",
    arguments: ["Packaging/rehearse", "Tests/run integration", ".ci/run"],
    [(asUser, "not root (run it with sudo)"), (asContainerRoot, "root lacks CAP_SYS_ADMIN here")])
  func refusal(command: String, caller: (prefix: String, cause: String)) async throws {
    let result = try await run("\(caller.prefix) \(command)")
    #expect(result.status == .exited(1), "\(result)")
    #expect(result.output.contains("cannot make network namespaces: \(caller.cause)"), "\(result)")
  }

  @Test("In an ordinary container, a test that needs namespaces is skipped, and says why")
  func skip() async throws {
    let tests =
      try Programs.beside("vipdPackageTests.xctest").shellWord
      + " --testing-library swift-testing --filter SystemTests.InitTests"
    let result = try await run("\(Self.asContainerRoot) \(tests)")
    #expect(result.status.isSuccess, "\(result)")
    #expect(result.output.contains("needs namespaces: root lacks CAP_SYS_ADMIN"), "\(result)")
  }

  @Test("Any user gets help, and the help of rehearse has all options of its program")
  func help() async throws {
    let tests = try await run("\(Self.asUser) Tests/run --help")
    #expect(tests.status.isSuccess && tests.output.contains("Tests/run integration"), "\(tests)")
    let script = try await run("\(Self.asUser) Packaging/rehearse --help")
    let program = try await run(Programs.beside("rehearse").shellWord + " --help")
    let options = [script, program].map { result in Set(result.output.matches(of: /--[a-z-]+/).map(\.output)) }
    #expect(script.status.isSuccess && options[0] == options[1])
  }

  /// The beginning of a shell line that puts a script on the PATH.
  private func stub(_ program: String, _ script: String) -> String {
    "install -D /dev/null /run/bin/\(program); echo '\(script)' >/run/bin/\(program); PATH=/run/bin:$PATH; "
  }

  @Test("Both commands reject a Swift that is too old", arguments: ["Packaging/rehearse", "Tests/run"])
  func oldSwift(command: String) async throws {
    let result = try await run(stub("swift", "echo Swift version 5.10.1") + command)
    #expect(result.status == .exited(1), "\(result)")
    #expect(result.output.contains("needs Swift 6.2 or later, but this is Swift 5.10"), "\(result)")
  }

  @Test("Under sudo, where swiftly's proxy fails, the scripts use the user's real toolchain")
  func swiftlyUnderSudo() async throws {
    let toolchain = stub("usr/bin/swift", #"echo Swift version 6.10 "$@""#)
    let proxy = stub("swift", "exit 1") + stub("runuser", #"echo \"runtimeResourcePath\": \"/run/bin/usr/lib/swift\""#)
    let result = try await run(toolchain + proxy + "SUDO_USER=admin Packaging/scripts/swift-build")
    #expect(result.output == "Swift version 6.10 build --build-system native\n")
  }

  @Test("On a Mac, the package is built with Docker, and the command says where it installs")
  func packageOnMac() async throws {
    let mac = stub("uname", "echo Darwin") + stub("swift", "echo Apple Swift version 6.3")
    let docker = stub("docker", "cd /run/bin; echo package | tee vipd-1.debug >vipd_1.deb; tar -c vipd*")
    let result = try await run(mac + docker + "cd /run; /run/clone/Packaging/build")
    #expect(result.status.isSuccess && result.output.contains("/run/vipd_1.deb"), "\(result)")
    #expect(result.output.contains("with Debian 12, Ubuntu 22.04, and later releases"), "\(result)")
  }

  @Test("A Swift without its license compiles nothing: Docker builds the package, or both remedies are named")
  func missingLicense() async throws {
    let tools = "for p in bash cat dirname id sed uname; do ln -s $(command -v $p) /run/bin; done; "
    let debian = stub("swift", "echo Swift version 6.2") + stub("apt-get", "exit 1")
    let refusal = try await run(debian + tools + "PATH=/run/bin Packaging/build")
    #expect(refusal.status == .exited(1), "\(refusal)")
    #expect(refusal.output.contains(/(?s)LICENSE.txt.*swift.org.*apt-get install docker.io/), "\(refusal)")

    let docker = stub("docker", "cd /run/bin; echo package | tee vipd-1.debug >vipd_1.deb; tar -c vipd*")
    let result = try await run(debian + docker + "cd /run; /run/clone/Packaging/build")
    #expect(result.status.isSuccess && result.output.contains("/run/vipd_1.deb"), "\(result)")
  }

  @Test("A Docker without BuildKit is reported with the package that it needs")
  func missingBuildx() async throws {
    let result = try await run(stub("docker", "exit 1") + "cd /run; /run/clone/Packaging/build --docker")
    #expect(result.status == .exited(1) && result.output.contains("apt-get install docker-buildx"), "\(result)")
  }

  @Test("Both commands also run under sh", arguments: ["Packaging/rehearse", "Tests/run"])
  func otherShell(command: String) async throws {
    let result = try await run(stub("swift", "echo Swift version 5.10.1") + "CDPATH=/run/clone sh \(command)")
    #expect(result.status == .exited(1) && result.output.hasPrefix("\(command): vipd needs Swift"), "\(result)")
  }

  @Test("A noexec /tmp is reported with its remedy", arguments: ["Packaging/rehearse", "Tests/run"])
  func noexec(command: String) async throws {
    let result = try await run(stub("swift", "echo Swift version 6.3") + "mount -t tmpfs -o noexec x /tmp; \(command)")
    #expect(result.status == .exited(1) && result.output.contains("mount -o remount,exec /tmp"), "\(result)")
  }

  /// The beginning of a shell line on a machine that lacks all packages, and whose apt has a broken source.
  private var brokenApt: String {
    "{ [ -L /usr/sbin ] || mount -t tmpfs x /usr/sbin; }; " + stub("dpkg-query", "exit 1")
      + stub("apt-get", #"echo apt-get "$@" >&2; [ $1 != update ]"#)
  }

  @Test("A broken source of apt does not prevent the installation")
  func brokenSource() async throws {
    let result = try await run(brokenApt + "Packaging/scripts/dependencies rehearse")
    #expect(result.status.isSuccess && result.output.contains(/apt-get install .*nftables/), "\(result)")
  }

  @Test("Root in an ordinary container installs nothing for the cluster tests")
  func packagesInContainer() async throws {
    let result = try await run(
      stub("swift", "echo Swift version 6.3") + brokenApt + "\(Self.asContainerRoot) Tests/run")
    let installation = try #require(result.output.firstMatch(of: /apt-get install .*/), "\(result)").output
    #expect(installation.contains("curl") && !installation.contains("keepalived"))
  }

  @Test("Without apt, only what is really missing is reported")
  func withoutApt() async throws {
    let tools = stub("curl", "") + "for p in bash id uname setpriv perl; do ln -s $(command -v $p) /run/bin; done; "
    let command = "PATH=/run/bin Packaging/scripts/dependencies unit"
    #expect(try await run(tools + command).output.contains("install the equivalents of: openssl)"))
    #expect(try await run(tools + stub("openssl", "") + command).status.isSuccess)
  }

  @Test("A killed run takes its tests with it, and the next run has other logs")
  func killedRun() async throws {
    let start = "logs=.build/tests; . Tests/Support/Scripts/functions; echo $logs"
    let result = try await run(
      """
      bash -c '\(start); quietly test sleep 999' &
      until pgrep -fx 'sleep 999' >/dev/null; do sleep 0.1; done
      pkill -KILL --oldest --exact bash
      timeout 20 sh -c 'while pgrep -fx "sleep 999" >/dev/null; do sleep 0.1; done' || exit
      cd /run/clone && bash -c '\(start)'
      """)
    let folders = Set(result.output.split(separator: "\n").filter { $0.hasPrefix(".build/tests") })
    #expect(result.status.isSuccess && folders.count == 2, "\(result)")
  }
}
