// Docker's stream of events, which makes a tracker check immediately when a container or dockerd ends. Its content does not matter.

import HostTools
import NetworkTypes

struct EngineEvents: Sendable {
  private let engine: Engine
  private let service: String?
  private(set) var watch: ChangeWatch?
  private var nextAttempt = Instant.now()

  init(of engine: Engine, service: String?) { (self.engine, self.service) = (engine, service) }

  /// `{"event":["kill","start","die"],"label":["com.docker.swarm.service.name=proxy"]}`
  static func filters(for service: String) -> String {
    "%7b%22event%22%3a%5b%22kill%22%2c%22start%22%2c%22die%22%5d%2c"
      + "%22label%22%3a%5b%22com.docker.swarm.service.name%3d\(service)%22%5d%7d"
  }

  /// Call this after each check. A healthy result can be older than the end of dockerd, so ``DockerSocketGuard`` decides.
  mutating func renew(isHealthy: Bool) {
    if watch?.hasEnded == true {
      // dockerd may be stopping, or a proxy for its socket may not allow this request.
      (watch, nextAttempt) = (nil, .now() + .seconds(120))
    }
    guard isHealthy else { return nextAttempt = .now() }
    guard watch == nil, nextAttempt <= .now(), engine.socketGuard.claimEventStream() else { return }
    // No service has the name "-".
    let request = "GET /events?filters=\(Self.filters(for: service ?? "-")) HTTP/1.0\r\nHost: docker\r\n\r\n"
    watch = .response(to: request, at: engine.socket)
  }
}
