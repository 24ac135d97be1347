// How long Docker needs to notice that a container hangs. Its tracker passes until then.

import Configuration

/// The timers of one container's health check.
public struct DetectionTime: Sendable {
  public var container: String
  /// From checks that fail at once to checks that run into their timeout; nil without a health check.
  public var range: ClosedRange<Duration>?
}

extension Engine {
  /// The detection time of the container with this name; nil if it is not running, or if Docker does not say.
  public func detectionTime(ofContainer name: String) async -> DetectionTime? {
    guard let container = try? await containers(of: .container(name)).first, container.isRunning else { return nil }
    guard container.hasHealthCheck else { return DetectionTime(container: name) }
    guard let check = try? await details(of: container.id).config?.healthcheck else { return nil }
    return DetectionTime(container: name, range: check.detectionTime)
  }
}

extension ContainerDetails.HealthCheck {
  /// The defaults are those of https://docs.docker.com/reference/dockerfile/#healthcheck
  fileprivate var detectionTime: ClosedRange<Duration> {
    func duration(_ nanoseconds: Int?) -> Duration {
      guard let nanoseconds, nanoseconds > 0 else { return .seconds(30) }
      return .nanoseconds(nanoseconds)
    }
    var count = 3
    // An image can name any number.
    if let retries, retries > 0 { count = min(retries, 10_000) }
    return duration(interval) * count...(duration(interval) + duration(timeout)) * count
  }
}
