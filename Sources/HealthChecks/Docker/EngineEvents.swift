// Docker's stream of events, which makes a tracker check immediately when a container or dockerd ends. Its content does not matter.

import HostTools
import NetworkTypes

struct EngineEvents: Sendable {
  private let engine: Engine
  private let filters: String
  private(set) var watch: ChangeWatch?
  private var nextAttempt = Instant.now()

  /// - Parameter filters: see ``Engine/filters(_:)``.
  init(of engine: Engine, filters: String) { (self.engine, self.filters) = (engine, filters) }

  /// Only the end of the stream. No service has this name.
  static let none = filters(for: "-")

  /// The start and the end of a service's containers, or of all.
  static func filters(for service: String?, besides more: [String] = []) -> String {
    var filters = ["event": ["kill", "start", "die"] + more]
    filters["label"] = service.map { ["\(Engine.serviceLabel)=\($0)"] }
    return Engine.filters(filters)
  }

  /// Call this after each check. A healthy result can be older than the end of dockerd, so ``DockerSocketGuard`` decides.
  mutating func renew(isHealthy: Bool) {
    if watch?.hasEnded == true {
      // dockerd may be stopping, or a proxy for its socket may not allow this request.
      (watch, nextAttempt) = (nil, .now() + .seconds(120))
    }
    guard isHealthy else { return nextAttempt = .now() }
    guard watch == nil, nextAttempt <= .now(), engine.socketGuard.claimEventStream() else { return }
    let request = "GET /events?filters=\(filters) HTTP/1.0\r\nHost: docker\r\n\r\n"
    watch = .response(to: request, at: engine.socket)
  }
}
