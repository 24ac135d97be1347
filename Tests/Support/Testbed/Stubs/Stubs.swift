import Configuration
import Glibc
import HostTools
import TextOutput

/// Stubs for programs of a real host: the modes of the program `stub`, which a test bed starts on its nodes.
public enum Stubs {
  /// Runs a stub until it is killed, or a check until it ends.
  ///
  /// - `http --port N --name NAME`: an HTTP service that responds to every request with NAME
  /// - `echo`: returns what it receives on port 7, for as long as a connection lasts
  /// - `engine --socket PATH --state FILE`: a Docker stub that reports the state in the file
  /// - `process`: does nothing; if started through a link, it has the link's name
  /// - `/path/to/check [--port N] …`: as the interpreter of a stub for a check script: does an HTTP service respond on this host?
  ///
  /// - Returns: the exit status.
  public static func main(_ arguments: [String]) -> Int32 {
    func option(_ name: String) -> String? { arguments.drop { $0 != name }.dropFirst().first }
    do {
      switch arguments.first {
      case "http":
        guard let port = option("--port").flatMap({ UInt16($0) }) else { return complain("stub: http needs --port N") }
        let name = option("--name") ?? "?"
        try StubServer(port: port).run { _ in .whole("200 \(name)\n") }
      case "echo":
        try EchoService("").run()
        return 0
      case "engine":
        guard let socket = option("--socket"), let state = option("--state") else {
          return complain("stub: engine needs --socket PATH and --state FILE")
        }
        try StubServer(path: socket).run { EngineState.answer(to: $0, from: state) }
      case "process":
        while true { pause() }
      case let path? where path.hasPrefix("/"):
        return check(port: ClusterConfiguration.ScriptCheck.port(in: arguments) ?? 80)
      default:
        return complain("stub: unknown stub \(arguments.first ?? "")")
      }
    } catch {
      return complain("stub: \(error)")
    }
  }

  private static func complain(_ text: String, status: Int32 = 2) -> Int32 {
    let line = "\(text)\n"
    _ = write(STDERR_FILENO, line, line.utf8.count)
    return status
  }

  /// Returns 0 if an HTTP service on this host responds within a second, otherwise 1.
  private static func check(port: UInt16) -> Int32 {
    guard let server = RawSocketAddress("127.0.0.1", port: port) else { return 1 }
    let subject = "127.0.0.1:\(port)"
    do throws(TestbedError) {
      var reader = AnswerReader()
      let answer = try httpAnswer(to: "GET / HTTP/1.0\r\n\r\n", from: server, subject, within: 1)
      if case .good = reader.read(answer, isComplete: true) { return 0 }
      return complain("\(subject): no successful response", status: 1)
    } catch {
      return complain("\(error)", status: 1)
    }
  }
}
