// How long Docker needs to notice that a container hangs. A label's address stays with the container until then.

import Configuration

/// The timers of one labeled container's health check.
public struct DetectionTime: Sendable {
  public var container: String
  /// From checks that fail at once to checks that run into their timeout; nil without a health check.
  public var range: ClosedRange<Duration>?
}

extension Engine {
  /// The detection times of those containers that ask for an address, themselves or through their Swarm service.
  public func detectionTimes(of containers: [Container], services: [SwarmService]) async -> [DetectionTime] {
    let labeledServices = services.filter { $0.labels[LabeledService.addressLabel] != nil }.map(\.name)
    var times: [DetectionTime] = []
    for container in containers {
      let isOfLabeledService = labeledServices.contains { $0 == container.labels?[Container.swarmServiceLabel] }
      guard isOfLabeledService || container.labels?[LabeledService.addressLabel] != nil else { continue }
      if container.check == .absent {
        times.append(DetectionTime(container: container.name))
      } else if let check = try? await details(of: container.id).config?.healthcheck {
        times.append(DetectionTime(container: container.name, range: check.detectionTime))
      }
    }
    return times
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
