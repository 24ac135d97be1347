// A node's status in Prometheus's text format, version 0.0.4.

import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// The list of vipd's metrics. ``MetricsPage`` knows their text format.
public enum PrometheusMetrics {
  /// All metrics of a node, each with its help and its type.
  public static func text(for status: NodeStatus) -> String {
    var page = MetricsPage()
    addDaemon(status, to: &page)
    addStrays(status.strays, to: &page)
    addVirtualRouters(status.virtualRouters, to: &page)
    addTrackers(status.trackers, to: &page)
    addHooks(status.hooks, to: &page)
    addPeers(status.peers, to: &page)
    page.add("unknown_senders", "Multicast routers that are not in the cluster file.", status.unknownSenders.count)
    addAddressConflicts(status.addressConflicts, to: &page)
    addProblems(status, to: &page)
    addAddresses(status, to: &page)
    addSilences(status, to: &page)
    addNodes(status, to: &page)
    return page.text
  }

  private static func addDaemon(_ status: NodeStatus, to page: inout MetricsPage) {
    page.add(
      "build_info", "Always 1; the daemon's version, cluster and node are in the labels.", 1,
      ["version": status.version, "cluster": status.cluster, "node": status.node])
    page.add("uptime_seconds", "Time since the daemon started.", status.uptime)
    page.add("drained", "Whether this node is drained.", status.drain != nil)
    page.add("healthy", "Whether this node can hold all its addresses.", status.health.isHealthy)
    let configuration = status.configuration
    page.add(
      "configuration_info", "Always 1; the current cluster file and its digest are in the labels.", 1,
      ["file": configuration.file, "digest": configuration.digest])
    page.add("configuration_age_seconds", "Time since the cluster file was applied.", configuration.loaded)
    page.add(
      "configuration_last_reload_successful", "Whether the last reload succeeded.", configuration.rejected == nil)
    let connections = status.connections
    page.add("connections", "With `connections: keep`: client connections that this node serves.", connections.open)
    page.add(
      "old_connections", "With `keep`: connections to addresses that this node no longer holds.", connections.old)
    page.add("connections_reset_total", "Lost connections that this node has reset.", connections.resets)
    let delay = status.timerDelay
    page.addHistogram("timer_delay_seconds", "How late the VRRP thread's timers fired.", of: delay)
    page.add("timer_delay_max_seconds", "Longest delay of a timer since vipd started.", delay.maximum)
  }

  private static func addStrays(_ strays: StrayStatus, to page: inout MetricsPage) {
    page.add(
      "stray_packets_discarded_total", "Packets that belong to no virtual router of this node, by reason.",
      byReason(strays.discarded), value: \.value)
    page.add(
      "unexamined_packets_total", "Packets dropped unread, because there were too many.", strays.unexamined)
    page.add(
      "malformed_claims_total", "Malformed ARP and ND frames that claim this node's address, by reason.",
      byReason(strays.malformedClaims), value: \.value)
    page.add(
      "unsigned_messages_total",
      "Messages between nodes that failed authentication; a few are normal after a node starts.",
      strays.unsigned)
  }

  private static func sortedByKey<Value>(_ values: [String: Value]) -> [(key: String, value: Value)] {
    values.sorted { $0.key < $1.key }
  }

  private static func byReason(_ counts: [String: Int]) -> MetricSeries<(key: String, value: Int)> {
    MetricSeries(sortedByKey(counts), labels: { ["reason": $0.key] })
  }

  private static func addProblems(_ status: NodeStatus, to page: inout MetricsPage) {
    let addresses = status.summary.addresses
    // Label each problem with its headline, not its full text. Every change in the text would start a new series, which
    // restarts the alert's timer.
    let distinct = status.summary.problems.map { full in
      Problem(
        full.kind, severity: full.severity, node: full.node, virtualRouter: full.virtualRouter, address: full.address,
        full.headline(among: addresses))
    }
    let problems = MetricSeries(distinct.uniqued) { problem in
      [
        "cluster": status.cluster, "kind": problem.kind.rawValue, "severity": problem.severity.rawValue,
        "node": problem.node ?? "", "virtual_router": problem.virtualRouter ?? "", "address": problem.address ?? "",
        "summary": problem.text,
      ]
    }
    page.add("problem", "Always 1; a problem in the cluster.", problems)
  }

  private static func addAddresses(_ status: NodeStatus, to page: inout MetricsPage) {
    let addresses = status.summary.addresses
    let named = MetricSeries(addresses) { address in
      ["cluster": status.cluster, "virtual_router": address.virtualRouter, "address": address.addresses.first ?? ""]
    }
    let states = named.split(by: { [$0.state] }, labels: { ["state": $0.rawValue] })
    page.add(
      "address_state", "Always 1; a virtual router's state, under its first address.", states)
    let observers = named.split(by: { sortedByKey($0.outsideView?.nodes ?? [:]) }, labels: { ["from": $0.key] })
    page.add(
      "address_reachable",
      "With `verify`: whether a node reaches the virtual router, under its first address; absent if unknown.", observers
    ) { _, observer in
      observer.value.result == .unknown ? nil : observer.value.result == .reachable
    }
    page.add(
      "address_recent_moves", "Moves of the virtual router's first address in the last hour.", named,
      value: \.movesLastHour)
    let standbys = MetricSeries(addresses.filter { !$0.holders.isEmpty }) { address in
      ["virtual_router": address.virtualRouter, "next": address.next ?? ""]
    }
    page.add("standby_ready", "Whether the successor is ready.", standbys, value: \.isReady)
  }

  private static func addSilences(_ status: NodeStatus, to page: inout MetricsPage) {
    let routers = MetricSeries(status.virtualRouters.map(\.name).uniqued, labels: { ["virtual_router": $0] })
    func silences(of name: String) -> Silences? { status.silences.first { $0.virtualRouter == name } }
    page.add("silences", "Pauses in the last week that were long enough for a takeover.", routers) { name in
      silences(of: name)?.count ?? 0
    }
    page.add("longest_silence_seconds", "The longest of those pauses; 0 if there was none.", routers) { name in
      silences(of: name)?.longest.first?.length ?? .zero
    }
  }

  private static func addNodes(_ status: NodeStatus, to page: inout MetricsPage) {
    let nodes = MetricSeries(status.nodes.filter { $0.node != status.node }, labels: { ["peer": $0.node] })
    page.add(
      "node_last_report_seconds", "Time since the node sent or confirmed its report; absent if it sent none.", nodes,
      value: \.lastReport)
  }

  private static func addAddressConflicts(_ conflicts: [AddressConflictStatus], to page: inout MetricsPage) {
    let claims = MetricSeries(conflicts) { conflict in
      ["address": conflict.address, "hardware_address": conflict.hardwareAddress, "interface": conflict.interface]
    }
    page.add(
      "address_conflict_claims_total", "Claims of this node's addresses by other hosts; during a flood, a sample.",
      claims, value: \.claims)
    page.add(
      "address_conflict_last_heard_seconds", "Time since another host claimed this node's address.", claims,
      value: \.lastHeard)
  }

  private static func addVirtualRouters(_ routers: [VirtualRouterStatus], to page: inout MetricsPage) {
    let all = MetricSeries(routers) { router in
      [
        "virtual_router": router.name, "family": router.family.rawValue, "vrid": String(router.vrid),
        "interface": router.interface ?? "",
      ]
    }
    addRouterStates(all, to: &page)
    addRouterTraffic(all, to: &page)
  }

  private static func addRouterStates(_ all: MetricSeries<VirtualRouterStatus>, to page: inout MetricsPage) {
    let states = all.split(by: { _ in StateName.allCases }, labels: { ["state": $0.rawValue] })
    page.add("virtual_router_state", "1 for the state that the virtual router is in, 0 for the others.", states) {
      router, state in
      router.state == state
    }
    page.add("virtual_router_state_age_seconds", "Time in the current state.", all, value: \.since)
    page.add("virtual_router_priority", "The configured priority.", all, value: \.priority)
    page.add(
      "virtual_router_effective_priority", "The priority after the trackers' adjustments.", all,
      value: \.effectivePriority)
    let holders = all.split(by: { [$0.activeRouter].compactMap(\.self) }) { holder in
      ["active_node": holder.node ?? "", "active_address": holder.address]
    }
    page.add("virtual_router_active_router_info", "Always 1; the labels name the holder that this node knows.", holders)
    let addresses = all.split(
      by: \.addresses, labels: { ["address": $0.address, "address_interface": $0.interface ?? ""] })
    page.add("virtual_address_installed", "Whether this host's kernel holds the virtual address.", addresses) {
      _, address in
      address.installed
    }
    page.add("virtual_router_transitions_total", "State transitions.", all, value: \.transitions)
  }

  private static func addRouterTraffic(_ all: MetricSeries<VirtualRouterStatus>, to page: inout MetricsPage) {
    page.add(
      "virtual_router_advertisements_sent_total", "Advertisements sent. One that goes to several peers counts once.",
      all, value: \.advertisementsSent)
    page.add(
      "virtual_router_advertisements_received_total", "Advertisements received and accepted.", all,
      value: \.advertisementsReceived)
    let links = all.split(by: \.oneWayLinks, labels: { ["from": $0.from, "to": $0.to] })
    page.add("virtual_router_one_way_link", "1 if advertisements from one Active Router do not reach another.", links)
    page.add("virtual_router_conflicts_total", "Split brains: another router was Active too.", all, value: \.conflicts)
    page.add(
      "virtual_router_addresses_lost_total", "Times that another program removed addresses.", all,
      value: \.addressesLost)
    page.add(
      "virtual_router_announcements_sent_total", "Gratuitous ARPs or unsolicited NAs sent.", all,
      value: \.announcementsSent)
    let discarded = all.split(by: { sortedByKey($0.discarded) }, labels: { ["reason": $0.key] })
    page.add("virtual_router_discarded_total", "Packets discarded, by reason.", discarded) { _, count in count.value }
  }

  private static func addTrackers(_ trackers: [TrackerStatus], to page: inout MetricsPage) {
    let all = MetricSeries(trackers, labels: { ["tracker": $0.name, "kind": $0.kind] })
    page.add("tracker_up", "Whether the tracker is up.", all, value: \.up)
    page.add("tracker_state_age_seconds", "Time since the tracker went up or down.", all, value: \.since)
    page.add(
      "tracker_weight", "The tracker's configured or computed weight, which is not always in effect.", all,
      value: \.weight)
    page.add("tracker_check_duration_seconds", "How long the last check took.", all, value: \.duration)
    page.add("tracker_checks_total", "Checks run by the tracker.", all, value: \.checks)
    page.add("tracker_timeouts_total", "Checks that timed out.", all, value: \.timeouts)
  }

  private static func addHooks(_ hooks: [HookStatus], to page: inout MetricsPage) {
    let all = MetricSeries(hooks, labels: { ["virtual_router": $0.virtualRouter, "role": $0.role] })
    page.add("hooks_done", "Whether all hooks have completed for the current role.", all, value: \.isDone)
    let failed = MetricSeries(hooks.filter { $0.failure != nil }) { hook in
      // Remove the numbers: they may change with each attempt, and each change would start a new series.
      let withoutNumbers = (hook.failure ?? "").replacing(numberOrAddress, with: "…")
      return ["virtual_router": hook.virtualRouter, "failure": withoutNumbers]
    }
    page.add(
      "hooks_failing_seconds", "How long a hook has been failing.", failed,
      value: \.since)
  }

  private static func addPeers(_ peers: [PeerStatus], to page: inout MetricsPage) {
    let all = MetricSeries(peers, labels: { ["peer": $0.node, "address": $0.address] })
    page.add("peer_heard", "Whether an advertisement or a hello from the peer was ever received.", all) { peer in
      peer.lastHeard != nil || peer.sendsHellos
    }
    func dialects(of peer: PeerStatus) -> [(version: String, checksum: String)] {
      guard let version = peer.protocolVersion else { return [] }
      return [(String(version), peer.checksum ?? "")]
    }
    let versions = all.split(by: dialects, labels: { ["version": $0.version, "checksum": $0.checksum] })
    page.add("peer_info", "Always 1; the peer's VRRP version and checksum form are in the labels.", versions)
    page.add(
      "peer_mismatches", "Configuration mismatches with the peer, and discarded advertisements.", all,
      value: \.mismatches.count)
    page.add(
      "peer_advertisement_interval_seconds", "The interval that the peer advertised last.", all, value: \.interval)
    page.add(
      "peer_last_heard_seconds", "Time since the peer's last advertisement; absent if there was none.", all,
      value: \.lastHeard)
  }
}

private nonisolated(unsafe) let numberOrAddress: Regex<Substring> = /[0-9][0-9a-f:.-]{2,}[0-9a-f]/
