import Failover
import Logging
import NetworkTypes
import Peers

/// Sends envelopes, the encrypted messages between nodes. Keeps their UDP port open, and notices a firewall that
/// refuses them.
final class EnvelopeSender {
  /// Why this node does not have the UDP port. Ethernet frames still work then.
  private(set) var portFailure: HostNetworkFailure?

  private let host: any HostNetwork
  private let filters: SocketFilters
  private let reporter: Reporter
  /// What the node has last asked the kernel for.
  private var listening: (filter: EnvelopeFilter, ports: [EnvelopePort])?
  /// The members to which this host's firewall has refused the last datagram.
  private var refusedMembers: Set<IPAddress> = []
  private var areAllRefused = false

  init(host: any HostNetwork, filters: SocketFilters, reporter: Reporter) {
    self.host = host
    self.filters = filters
    self.reporter = reporter
  }

  /// - Returns: An event if the firewall has begun or ceased to refuse the datagrams to all members.
  func send(_ envelopes: [OutgoingEnvelope], members: @autoclosure () -> Members) -> NodeEvent? {
    for envelope in envelopes {
      let passedFirewall = host.send(envelope)
      guard case .udp(_, let member) = envelope.path else { continue }
      if passedFirewall {
        refusedMembers.remove(member)
      } else {
        refusedMembers.insert(member)
      }
    }
    let wereAllRefused = areAllRefused
    areAllRefused = !refusedMembers.isEmpty && members().allSatisfy { refusedMembers.contains($0.address) }
    return areAllRefused == wereAllRefused ? nil : .udpRefused(areAllRefused)
  }

  func listen(with filter: EnvelopeFilter, on ports: [EnvelopePort], at now: Instant) {
    guard listening?.filter != filter || listening?.ports != ports else { return }
    listening = (filter, ports)
    openPorts(at: now)
  }

  func retryBlockedPort(at now: Instant) {
    if portFailure != nil { openPorts(at: now) }
  }

  private func openPorts(at now: Instant) {
    guard let listening else { return }
    let earlierFailure = portFailure.take()
    for port in listening.ports {
      do throws(HostNetworkFailure) {
        try host.openEnvelopePort(port)
      } catch {
        portFailure = error
      }
    }
    filters.set(listening.filter, at: now)

    guard portFailure != earlierFailure else { return }
    if let portFailure {
      reporter.logger.warning("\(portFailure)")
    } else {
      reporter.logger.notice("UDP port \(EnvelopeTransport.udpPort): no longer blocked")
    }
    reporter.statusChanged()
  }
}
