import Configuration
import HostTools
import NetworkTypes
import Watches

/// Docker's stream of events, which wakes a check as soon as something has changed. Its content is never read.
public struct EngineEvents: Sendable {
  /// The delay before a stream that has ended is opened again. dockerd may be stopping, or a proxy for its socket may
  /// not allow this request.
  private static let backoff = Duration.seconds(120)

  private let engine: Engine
  private let filters: Engine.Filters
  /// The watch on the open stream; nil while there is no stream.
  public private(set) var watch: ChangeWatch?
  private var nextAttempt = Instant.now()

  /// - Parameter workload: the containers whose changes matter. With nil, the stream shows only the end of dockerd.
  public init(of engine: Engine, about workload: ClusterConfiguration.DockerWorkload?) {
    self.engine = engine
    let lifecycle = ["start", "kill", "die", "health_status", "pause", "unpause"]
    filters =
      switch workload {
      case nil: ["event": ["none"]]
      case .service(let name): ["event": lifecycle, "label": [SwarmService.containerLabel(of: name)]]
      case .container(let name): ["event": lifecycle, "container": [name]]
      }
  }

  /// Opens the stream if there is none.
  ///
  /// - Parameter isHealthy: whether dockerd has answered the last request. It may have ended since then, so
  ///   ``DockerSocketGuard`` has the last word.
  public mutating func renew(isHealthy: Bool) {
    if watch?.hasEnded == true {
      watch = nil
      nextAttempt = .now() + Self.backoff
    }
    guard isHealthy else {
      nextAttempt = .now()
      return
    }
    guard watch == nil, nextAttempt <= .now(), engine.socketGuard.claimEventStream() else { return }
    let request = "GET /events?\(Engine.query(filters)) HTTP/1.0\r\nHost: docker\r\n\r\n"
    watch = .response(to: request, at: engine.socket)
  }

  /// Returns at an event, at the end of the process, or at the deadline.
  public func wait(for process: WatchedProcess?, until deadline: Instant, using waiting: any DescriptorWaiting) async {
    var descriptors: [CInt] = []
    if let process, process.blocker == nil { descriptors.append(process.descriptor) }
    if let watch { descriptors.append(watch.descriptor) }
    _ = await waiting.untilReadable(descriptors, or: deadline)
    _ = watch?.readNotifications()
    withExtendedLifetime(process) {}
  }
}
