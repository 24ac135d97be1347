import NetworkTypes

/// Sets the kernel's filters on the VRRP thread's sockets, and remembers those that the kernel has refused.
///
/// The node asks for a filter only when it changes. Without another attempt, a socket could stay deaf for good.
final class SocketFilters {
  private let host: any HostNetwork
  private let reporter: Reporter
  /// For each kind of socket that lacks its latest filter, the call that attaches it.
  private var pending: [Kind: () throws -> Void] = [:]

  private enum Kind { case advertisements, claims, envelopes }

  init(host: any HostNetwork, reporter: Reporter) {
    self.host = host
    self.reporter = reporter
  }

  func set(_ filter: ReceptionFilter, at now: Instant) {
    attempt(.advertisements, at: now) { [host] in try host.setReceptionFilter(filter) }
  }

  func set(_ filter: EnvelopeFilter, at now: Instant) {
    attempt(.envelopes, at: now) { [host] in try host.setEnvelopeFilter(filter) }
  }

  func watchNeighbors(for addresses: [WatchedAddress], at now: Instant) {
    attempt(.claims, at: now) { [host] in try host.watchNeighbors(for: addresses) }
  }

  func retryRefused(at now: Instant) {
    for (kind, attach) in pending { attempt(kind, at: now, attach) }
  }

  private func attempt(_ kind: Kind, at now: Instant, _ attach: @escaping () throws -> Void) {
    pending[kind] = attach
    reporter.warnOnFailure(at: now) {
      try attach()
      pending[kind] = nil
    }
  }
}
