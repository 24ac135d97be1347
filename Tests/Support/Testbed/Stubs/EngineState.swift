// A stub for Docker: the part of its API that trackers use. As with dockerd, the socket remains if the stub is killed, and clients
// wait if it is stopped.

import Glibc
import HostTools

/// What the stub reports. A file holds it, with a line for each path.
public struct EngineState: Sendable, Hashable {
  /// The status and the body of the response for each path.
  public var answers: [String: String]

  /// A manager of a Swarm that works.
  ///
  /// - Parameters:
  ///   - container: the state of the only container; nil for no container.
  ///   - names: that container's names.
  public init(container: String? = "running", names: [String] = []) {
    let paths = names.map { "/\($0)" }
    let listed = container.map { state in
      #"{"Id":"only-container","Names":\#(paths),"State":"\#(state)","Status":"\#(state) for 3 minutes"}"#
    }
    answers = [
      "/_ping": "200 OK",
      "/info": #"200 {"Swarm":{"NodeID":"me","LocalNodeState":"active","ControlAvailable":true,"Error":""}}"#,
      "/nodes": """
      200 [{"ID":"me","Spec":{"Availability":"active"},"Description":{"Hostname":"me"},\
      "ManagerStatus":{"Reachability":"reachable"}},\
      {"ID":"other","Spec":{"Availability":"active"},"Description":{"Hostname":"other"},\
      "ManagerStatus":{"Reachability":"reachable","Leader":true}}]
      """,
      "/containers/json": "200 [\(listed ?? "")]",
    ]
  }

  /// The contents of the stub's state file.
  public var text: String { answers.map { "\($0) \($1)\n" }.joined() }

  /// Each new state is an event.
  static func answer(to target: Substring, from file: String) -> StubServer.Answer {
    let path = target.prefix { $0 != "?" }
    if path == "/events", !target.contains("until="), let end = file.lastIndex(of: "/") {
      return .changes(in: String(file[...end]))
    }
    let line = SmallFile.text(file)?.split(separator: "\n").first { $0.hasPrefix("\(path) ") }
    return .whole(line.map { String($0.dropFirst(path.count + 1)) } ?? #"404 {"message":"page not found"}"#)
  }
}

extension TestbedNode {
  /// Starts a Docker stub. It reports `state` until ``setEngine(_:)`` changes that.
  @discardableResult
  public func startEngine(
    _ state: EngineState = EngineState(), named processName: String = "dockerd", socket: String = "/run/docker.sock"
  ) async throws -> NodeProcess {
    try setEngine(state)
    return try await listening(
      spawnStub(named: processName, ["engine", "--socket", socket, "--state", "/run/rehearsal/engine-state"]))
  }

  /// Changes the state that the stub reports.
  public func setEngine(_ state: EngineState) throws(TestbedError) {
    // In one step, because the stub may read the file at any time.
    try write(state.text, toRun: "rehearsal/engine-state.new")
    rename("\(runDirectory)/rehearsal/engine-state.new", "\(runDirectory)/rehearsal/engine-state")
  }
}
