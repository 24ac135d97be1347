import Synchronization

/// Completes a container whose entry in the list says nothing about its health, as all of Podman's entries do.
///
/// The request for details can hang on the container's lock, and a proxy for the socket may refuse it. So it is not
/// repeated for a container without a health check, and the last answer stands while it fails.
final class HealthMemory: Sendable {
  private static let timeout: Duration = .seconds(1)

  private let last: Mutex<Container?> = Mutex(nil)

  func completing(_ listed: Container, asking engine: Engine) async -> Container {
    guard listed.isRunning, !listed.hasHealthCheck else { return listed }
    let known = last.withLock { $0?.id == listed.id ? $0 : nil }
    if known?.hasHealthCheck == false { return listed }
    guard let details = try? await engine.details(of: listed.id, timeout: Self.timeout) else { return known ?? listed }
    var container = listed
    container.addHealth(from: details)
    last.withLock { $0 = container }
    return container
  }
}
