import Configuration
import ControlAPI
import Glibc
import Logging
import NIOCore
import NIOPosix
import Status
import Synchronization
import TestTraits
import Testing
import TextOutput

@testable import ControlTool
@testable import Daemon

/// The vipctl binary as an admin runs it, with the daemon's own control server.
@Suite(.timeLimit(.minutes(3)), .usesRealTime) struct CommandTests {
  @Test func printsTheStatus() async throws {
    try await withDaemon { daemon in
      let table = try await vipctl("status", "--timeout", "30s", "--control", daemon.path)
      #expect(table.code == 0)
      #expect(
        table.output
          == OverviewPage(status: .failedOver.summarized, width: .max, style: TextStyle(isColored: false)).text
      )
      // The same output without the command's name, over TCP, and with the socket from the environment.
      #expect(try await vipctl("--timeout", "30s", "--control", daemon.path) == table)
      #expect(try await vipctl("status", "--timeout", "30s", "--url", "http://127.0.0.1:\(daemon.port)") == table)
      #expect(try await vipctl("status", "--timeout", "30s", environment: ["VIPD_SOCKET=\(daemon.path)"]) == table)

      let colored = try await vipctl("status", "--color", "always", "--timeout", "30s", "--control", daemon.path)
      #expect(colored.output.contains("\u{1b}["))
    }
  }

  @Test func printsTheDaemonsOwnJSON() async throws {
    try await withDaemon { daemon in
      let run = try await vipctl("status", "--json", "--timeout", "30s", "--control", daemon.path)
      #expect(run.code == 0)
      #expect(try JSON.decode(NodeStatus.self, from: run.output.utf8) == .failedOver.summarized)
      #expect(run.output.hasSuffix("}\n"))
    }
  }

  @Test("probe prints one line, and exits with its level")
  func probes() async throws {
    try await withDaemon { daemon in
      let run = try await vipctl("probe", "--timeout", "30s", "--control", daemon.path)
      #expect(run.code == 1)
      #expect(run.output == ProbeResult(.failedOver.summarized).line + "\n")
    }
    let down = try await vipctl("probe", "--control", "/nonexistent/vipd.sock")
    #expect(down.code == 2)
    #expect(down.output.hasPrefix("VIPD CRITICAL - cannot reach vipd at /nonexistent/vipd.sock: no such file"))
  }

  @Test("wait keeps asking for a vipd that is not running, and says so once")
  func waitsForDaemon() async throws {
    let run = try await vipctl("wait", "--timeout", "3s", "--control", "/nonexistent/vipd.sock")
    #expect(run.code == 1)
    #expect(run.errors.hasPrefix("vipctl: not ready after 3 s: cannot reach vipd"))
    #expect(run.output.ranges(of: "waiting: cannot reach vipd").count <= 1)
    #expect(try await vipctl("wait", "--timeout", "0").code == 64)
  }

  @Test("wait has one line for each reason, however many addresses share it")
  func waitLines() {
    let many: [(String?, WaitReason)] = (1...9).map { ("10.0.0.\($0)", .failback(to: "n1")) }
    #expect(
      WaitCommand.lines(for: [(nil, .noReport(from: "n3")), ("10.0.1.1", .unverified)] + many) == [
        "n3 has not reported its health yet", "10.0.1.1: no other node has verified it yet",
        "9 virtual routers: a failback to n1 is pending",
      ])
  }

  @Test("history --since filters the JSON too, and mentions a standby that was lost before")
  func historySince() async throws {
    try await withDaemon { daemon in
      let lines = [
        #"{"cause":"old loss","from":"a","to":"a","has_standby":false,"virtual_routers":["ingress"],"#: "01",
        #"{"cause":"outage","from":null,"to":null,"outage_seconds":3,"addresses":["203.0.113.9"],"#: "03",
      ]
      for (fields, day) in lines {
        let line = fields + #""virtual_router":"ingress","time":"2020-01-\#(day)T12:00:00.000Z"}"#
        daemon.source.history.add(try JSON.decode(HistoryEntry.self, from: line.utf8))
      }
      let history = ["history", "--timeout", "30s", "--control", daemon.path]
      let all = try await vipctl(history).output
      #expect(all.contains(/ingress +no standby/) && all.contains(/203\.0\.113\.9 +unreachable for 3 s/))
      for since in ["2020-01-02", "2020-01-03 12:00", "2020-01-03T12:00:00Z"] {
        let run = try await vipctl(history + ["--json", "--since", since])
        #expect(run.output.contains("203.0.113.9") && !run.output.contains("old loss"))
        #expect(run.errors.contains("ingress had already lost its standby"))
      }
      #expect(try await vipctl(history + ["--json", "--since", "12h"]).output == "")
      for wrong in ["12", "2020-02-31", "2020-01-03 1", "yesterday"] {
        #expect(try await vipctl(history + ["--since", wrong]).code == 64)
      }
    }
  }

  @Test func drainsAndResumes() async throws {
    try await withDaemon { daemon in
      let at = ["--timeout", "30s", "--control", daemon.path]
      let kept = try await vipctl(["drain"] + at)
      #expect(kept.code == 1)
      #expect(kept.errors == "vipctl: no other node has taken over ingress\n")
      #expect(try await vipctl(["drain", "--force"] + at).output == "stays away for ever\n")
      #expect(try await vipctl(["drain", "--force", "--for", "30m"] + at).output == "stays away for 1800 s\n")
      #expect(try await vipctl(["resume"] + at).output == "takes part again\n")
      for nonsense in ["30", "0s", "-5m", "soon", "9999999999999999999s", "400d"] {
        let refused = try await vipctl(["drain", "--for=" + nonsense] + at)
        #expect(refused.code == 64)
        #expect(refused.errors.contains(nonsense == "0s" ? "it must be at least 1s" : "30m"))
      }
    }
  }

  @Test("reload prints the daemon's result or its refusal")
  func reloads() async throws {
    try await withDaemon { daemon in
      #expect(try await vipctl("reload", "--timeout", "30s", "--control", daemon.path).output == "nothing changed\n")
      daemon.source.refuseReloads()
      let refused = try await vipctl("reload", "--timeout", "30s", "--control", daemon.path)
      #expect(refused.code == 1)
      #expect(refused.errors == "vipctl: vipd.yaml:3:5: unknown key\nvipd.yaml:7:1: no addresses\n")
      let overTCP = try await vipctl("reload", "--timeout", "30s", "--url", "http://127.0.0.1:\(daemon.port)")
      #expect(overTCP.code == 1)
      #expect(overTCP.errors.contains("Unix socket"))
    }
  }

  @Test("A reload that waits for the first check of a new tracker takes longer than the timeout, and succeeds")
  func reloadsSlowly() async throws {
    try await withDaemon { daemon in
      daemon.source.delayReloads(by: .seconds(4))
      let answer = try await vipctl("reload", "--timeout", "3s", "--control", daemon.path)
      #expect(answer.output == "nothing changed\n")
    }
  }

  @Test func saysWhyTheDaemonCannotBeReached() async throws {
    let missing = try await vipctl("status", "--control", "/nonexistent/vipd.sock")
    #expect(missing.code == 1)
    #expect(
      missing.errors == """
        vipctl: cannot reach vipd at /nonexistent/vipd.sock: no such file or directory \
        (is vipd running? systemctl status vipd)

        """)

    let directory = TemporaryDirectory()
    let stale = try ControlSocket.bind(path: directory.path + "/vipd.sock")
    close(stale.descriptor)
    let refused = try await vipctl("status", "--control", stale.path)
    #expect(refused.errors.contains("connection refused (is vipd running?"))

    let tcp = try await vipctl("status", "--url", "http://127.0.0.1:1")
    #expect(
      tcp.errors.hasPrefix("vipctl: cannot reach vipd at 127.0.0.1:1: connection refused (is vipd running,"))

    let denied = ClientFailure.unreachable(.unix(path: "/run/vipd/vipd.sock"), code: EACCES)
    #expect(
      denied.description == """
        cannot reach vipd at /run/vipd/vipd.sock: permission denied \
        (use sudo, or join the group vipd)
        """)
  }

  /// The kernel still accepts connections for a daemon that is stopped by a signal.
  @Test func doesNotWaitForAFrozenDaemon() async throws {
    let directory = TemporaryDirectory()
    let frozen = try ControlSocket.bind(path: directory.path + "/vipd.sock")
    defer { close(frozen.descriptor) }
    for arguments in [["status"], ["status", "--json"], ["reload"], ["probe"]] {
      let run = try await vipctl(arguments + ["--timeout", "0.3s", "--control", frozen.path])
      #expect(run.code == (arguments == ["probe"] ? 2 : 1))
      #expect((run.errors + run.output).contains("no response within 300 ms"))
    }
  }

  @Test func printsNoEscapeOfAnUndecodableResponse() async throws {
    let body = try JSON.document(NodeStatus.fine).replacing("ipv4", with: #"\u001b[2J"#)
    try await withServer(saying: "HTTP/1.1 200 OK\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)") { path in
      let errors = try await vipctl("status", "--timeout", "30s", "--control", path).errors
      #expect(errors.contains("[2J") && !errors.contains("\u{1B}"))
    }
  }

  @Test func refusesWhatDoesNotAnswerAsVipd() async throws {
    for answer in [
      "SSH-2.0-OpenSSH\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", "HTTP/1.1 404 Not\r\n\r\nno",
    ] {
      try await withServer(saying: answer) { path in
        let run = try await vipctl("status", "--timeout", "30s", "--control", path)
        #expect(run.code == 1)
        #expect(run.errors.contains("not a response from vipd"), "\(run.errors)")
        let json = try await vipctl("status", "--json", "--timeout", "30s", "--control", path)
        #expect(json.code == 1 && json.output.isEmpty && json.errors == run.errors, "\(json)")
        #expect(try await vipctl("probe", "--timeout", "30s", "--control", path).code == 3)
      }
    }
    try await withServer(saying: "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{\"clus") { path in
      let run = try await vipctl("status", "--timeout", "30s", "--control", path)
      #expect(run.errors.contains("closed the connection"), "\(run.errors)")
    }
  }

  @Test("--version prints the version")
  func printsTheVersion() async throws {
    #expect(try await vipctl("--version").output == "vipctl \(vipdVersion)\n")
  }

  @Test("--help lists the commands")
  func listsCommands() async throws {
    let help = try await vipctl("--help")
    #expect(help.code == 0)
    for command in ["status", "watch", "probe", "reload", "drain", "resume"] {
      #expect(help.output.contains("  \(command)"))
    }
  }

  @Test("A command that TCP refuses does not list --url", arguments: ["drain", "move", "resume", "reload"])
  func hidesURL(command: String) async throws {
    let help = try await vipctl("help", command)
    #expect(help.output.contains("--control") && !help.output.contains("--url"))
  }

  @Test("Invalid options exit with 64 and the usage")
  func invalidOptions() async throws {
    for arguments in [
      ["status", "--timeout", "0"], ["status", "--timeout", "2"], ["doctor", "--memory", "1w"],
      ["status", "--control", "/a", "--url", "http://b"], ["status", "--url", "b"],
    ] {
      let run = try await vipctl(arguments)
      #expect(run.code == 64)
      #expect(run.errors.contains("Usage: vipctl"))
    }
  }

  @Test("An invalid option of probe exits with 3, a monitoring plugin's UNKNOWN")
  func invalidProbeOption() async throws {
    let probe = try await vipctl("probe", "--wrong")
    #expect(probe.code == 3 && probe.errors.contains("Unknown option '--wrong'"), "\(probe)")
  }

  @Test("An error hides the password in a URL")
  func hidesPassword() async throws {
    let password = try await vipctl("status", "--url", "http://admin:s3cret@host")
    #expect(password.code == 64 && password.errors.contains("'http://admin:******@host'"), "\(password)")
  }

  @Test("A mistyped command gets a suggestion")
  func mistypedCommand() async throws {
    let mistyped = try await vipctl("statsu")
    #expect(mistyped.code == 64 && mistyped.errors == "vipctl: statsu: no such command (did you mean 'status'?)\n")
  }

  /// `watch --lines` prints a line for each event, also after the daemon restarts.
  @Test func watchesAcrossARestart() async throws {
    let directory = TemporaryDirectory()
    let path = directory.path + "/vipd.sock"
    let watcher = try Spawned(vipctlPath, ["watch", "--control", path])
    defer { watcher.kill() }
    #expect(try await watcher.errors(until: "trying again").contains("no such file or directory"))

    for life in ["first", "second"] {
      try await withDaemon(in: directory) { daemon in
        // The watcher gets events from before its connection only after a restart of the daemon. Wait until it has connected.
        try await daemon.untilConnected()
        daemon.source.events.publish(ControlEvent(time: "T", kind: .transition, message: "ingress: \(life) life"))
        _ = try await watcher.output(until: "T  ingress: \(life) life\n")
      }
    }
    #expect(try await watcher.errors(until: "closed the connection").contains("trying again"))
  }

  @Test func watchReportsEachNewReason() async throws {
    let directory = TemporaryDirectory()
    var watcher: Spawned?
    defer { watcher?.kill() }
    try await withDaemon(in: directory) { daemon in
      watcher = try Spawned(vipctlPath, ["watch", "--control", daemon.path])
      try await daemon.untilConnected()
    }
    let errors = try await #require(watcher).errors(until: "no such file or directory")
    #expect(errors.contains("closed the connection"))
  }
}

/// A control server whose status the test sets.
private struct Daemon {
  let source: FakeSource
  let path: String
  let port: Int

  /// Waits until a client follows the events.
  func untilConnected() async throws {
    let limit = ContinuousClock.now + .seconds(30)
    while source.events.listenerCount == 0 {
      guard ContinuousClock.now < limit else { throw ControlFailure("no client has connected") }
      try await Task.sleep(for: .milliseconds(5))
    }
  }
}

private final class FakeSource: ControlSource {
  let history = History()
  let events = EventBroadcaster()
  private let refusesReloads = Mutex(false)
  private let reloadTime = Mutex(Duration.zero)

  func readout() async -> Readout { (NodeStatus.failedOver.summarized, history.log, .fixed("c3d4")) }

  func requestRecheck() {}

  func execute(_ command: ControlCommand) async throws(ControlFailure) -> ControlConfirmation {
    ControlConfirmation(try await message(for: command))
  }

  private func message(for command: ControlCommand) async throws(ControlFailure) -> String {
    switch command {
    case .reload:
      try? await Task.sleep(for: reloadTime.withLock { $0 })
      guard refusesReloads.withLock({ $0 }) else { return "nothing changed" }
      throw ControlFailure("vipd.yaml:3:5: unknown key\nvipd.yaml:7:1: no addresses")
    case .move: return "moved"
    case .drain(let request):
      guard request.isForced else { throw ControlFailure("no other node has taken over ingress") }
      return "stays away for \(request.duration.map { "\($0.components.seconds) s" } ?? "ever")"
    case .resume: return "takes part again"
    }
  }

  func delayReloads(by time: Duration) { reloadTime.withLock { $0 = time } }
  func refuseReloads() { refusesReloads.withLock { $0 = true } }
}

private func withDaemon(
  in directory: TemporaryDirectory = TemporaryDirectory(), _ body: (Daemon) async throws -> Void
) async throws {
  let source = FakeSource()
  let socket = try ControlSocket.bind(path: directory.path + "/vipd.sock")
  var endpoint = ClusterConfiguration.Endpoint.standard
  endpoint.port = 0
  let server = try ControlServer(
    socket: socket, listen: endpoint, source: source,
    logger: Logger(label: "control") { _ in SwiftLogNoOpLogHandler() },
    permissions: ControlPermissions(owner: geteuid()))
  do {
    let port = try await server.tcpListener.withLock { $0 }?.channel.get().localAddress?.port
    try await body(Daemon(source: source, path: socket.path, port: port ?? 0))
  } catch {
    await server.stop()
    throw error
  }
  await server.stop()
}

extension ControlServer {
  /// Closes the server, and ends its threads.
  fileprivate func stop() async {
    await close()
    try? await group.shutdownGracefully()
  }
}

/// Runs a server on a Unix socket that sends `answer` to each client and closes the connection.
private func withServer(saying answer: String, _ body: (String) async throws -> Void) async throws {
  let directory = TemporaryDirectory()
  let server = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
    .childChannelInitializer { channel in
      channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Responder(answer)) }
    }
    .childChannelOption(.allowRemoteHalfClosure, value: true)
    .bind(unixDomainSocketPath: directory.path + "/vipd.sock").get()
  do {
    try await body(directory.path + "/vipd.sock")
  } catch {
    try await server.close()
    throw error
  }
  try await server.close()
}

private final class Responder: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer
  private let answer: String

  init(_ answer: String) { self.answer = answer }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: answer)), promise: nil)
    context.close(mode: .output, promise: nil)
  }
}

/// A directory that is deleted with the last reference to it.
private final class TemporaryDirectory: Sendable {
  let path: String

  init() {
    var template = Array("/tmp/vipctl-test-\(getpid())-XXXXXX".utf8CString)
    let made = mkdtemp(&template)
    precondition(made != nil, "cannot make a directory in /tmp")
    path = String(decoding: template.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
  }

  deinit {
    unlink(path + "/vipd.sock")
    rmdir(path)
  }
}
