import Testing

@testable import Daemon
@testable import Status

/// The exact metrics, in Prometheus's text format.
@Suite struct ControlMetricsTests {
  @Test("The sample status gives exactly these metrics")
  func areThese() {
    let router = #"virtual_router="ingress",family="ipv4",vrid="12",interface="eth0""#
    #expect(
      PrometheusMetrics.text(for: .sample) == """
        # HELP vipd_build_info Always 1; the daemon's version, cluster and node are in the labels.
        # TYPE vipd_build_info gauge
        vipd_build_info{version="0.1.0",cluster="swarm-prod",node="swarm1"} 1
        # HELP vipd_uptime_seconds Time since the daemon started.
        # TYPE vipd_uptime_seconds gauge
        vipd_uptime_seconds 12.3
        # HELP vipd_drained Whether this node is drained.
        # TYPE vipd_drained gauge
        vipd_drained 0
        # HELP vipd_healthy Whether this node can hold all its addresses.
        # TYPE vipd_healthy gauge
        vipd_healthy 1
        # HELP vipd_configuration_info Always 1; the current cluster file and its digest are in the labels.
        # TYPE vipd_configuration_info gauge
        vipd_configuration_info{file="/etc/vipd/vipd.yaml",digest="a1b2"} 1
        # HELP vipd_configuration_age_seconds Time since the cluster file was applied.
        # TYPE vipd_configuration_age_seconds gauge
        vipd_configuration_age_seconds 12.0
        # HELP vipd_configuration_last_reload_successful Whether the last reload succeeded.
        # TYPE vipd_configuration_last_reload_successful gauge
        vipd_configuration_last_reload_successful 1
        # HELP vipd_connections With `connections: keep`: client connections that this node serves.
        # TYPE vipd_connections gauge
        vipd_connections 0
        # HELP vipd_old_connections With `keep`: connections to addresses that this node no longer holds.
        # TYPE vipd_old_connections gauge
        vipd_old_connections 0
        # HELP vipd_connections_reset_total Lost connections that this node has reset.
        # TYPE vipd_connections_reset_total counter
        vipd_connections_reset_total 0
        # HELP vipd_timer_delay_seconds How late the VRRP thread's timers fired.
        # TYPE vipd_timer_delay_seconds histogram
        vipd_timer_delay_seconds_bucket{le="0.0001"} 7
        vipd_timer_delay_seconds_bucket{le="1.0"} 9
        vipd_timer_delay_seconds_bucket{le="+Inf"} 9
        vipd_timer_delay_seconds_sum 0.005
        vipd_timer_delay_seconds_count 9
        # HELP vipd_timer_delay_max_seconds Longest delay of a timer since vipd started.
        # TYPE vipd_timer_delay_max_seconds gauge
        vipd_timer_delay_max_seconds 0.002
        # HELP vipd_unexamined_packets_total Packets dropped unread, because there were too many.
        # TYPE vipd_unexamined_packets_total counter
        vipd_unexamined_packets_total 0
        # HELP vipd_unsigned_messages_total Messages between nodes that failed authentication; a few are normal after a node starts.
        # TYPE vipd_unsigned_messages_total counter
        vipd_unsigned_messages_total 0
        # HELP vipd_virtual_router_state 1 for the state that the virtual router is in, 0 for the others.
        # TYPE vipd_virtual_router_state gauge
        vipd_virtual_router_state{\(router),state="initialize"} 0
        vipd_virtual_router_state{\(router),state="backup"} 0
        vipd_virtual_router_state{\(router),state="active"} 1
        # HELP vipd_virtual_router_state_age_seconds Time in the current state.
        # TYPE vipd_virtual_router_state_age_seconds gauge
        vipd_virtual_router_state_age_seconds{\(router)} 4.2
        # HELP vipd_virtual_router_priority The configured priority.
        # TYPE vipd_virtual_router_priority gauge
        vipd_virtual_router_priority{\(router)} 200
        # HELP vipd_virtual_router_effective_priority The priority after the trackers' adjustments.
        # TYPE vipd_virtual_router_effective_priority gauge
        vipd_virtual_router_effective_priority{\(router)} 80
        # HELP vipd_virtual_router_active_router_info Always 1; the labels name the holder that this node knows.
        # TYPE vipd_virtual_router_active_router_info gauge
        vipd_virtual_router_active_router_info{\(router),active_node="swarm1",active_address="10.0.10.31"} 1
        # HELP vipd_virtual_address_installed Whether this host's kernel holds the virtual address.
        # TYPE vipd_virtual_address_installed gauge
        vipd_virtual_address_installed{\(router),address="10.0.10.39/24",address_interface=""} 1
        # HELP vipd_virtual_router_transitions_total State transitions.
        # TYPE vipd_virtual_router_transitions_total counter
        vipd_virtual_router_transitions_total{\(router)} 1
        # HELP vipd_virtual_router_advertisements_sent_total Advertisements sent. One that goes to several peers counts once.
        # TYPE vipd_virtual_router_advertisements_sent_total counter
        vipd_virtual_router_advertisements_sent_total{\(router)} 5
        # HELP vipd_virtual_router_advertisements_received_total Advertisements received and accepted.
        # TYPE vipd_virtual_router_advertisements_received_total counter
        vipd_virtual_router_advertisements_received_total{\(router)} 0
        # HELP vipd_virtual_router_one_way_link 1 if advertisements from one Active Router do not reach another.
        # TYPE vipd_virtual_router_one_way_link gauge
        vipd_virtual_router_one_way_link{\(router),from="swarm1",to="swarm2"} 1
        # HELP vipd_virtual_router_conflicts_total Split brains: another router was Active too.
        # TYPE vipd_virtual_router_conflicts_total counter
        vipd_virtual_router_conflicts_total{\(router)} 1
        # HELP vipd_virtual_router_addresses_lost_total Times that another program removed addresses.
        # TYPE vipd_virtual_router_addresses_lost_total counter
        vipd_virtual_router_addresses_lost_total{\(router)} 2
        # HELP vipd_virtual_router_announcements_sent_total Gratuitous ARPs or unsolicited NAs sent.
        # TYPE vipd_virtual_router_announcements_sent_total counter
        vipd_virtual_router_announcements_sent_total{\(router)} 3
        # HELP vipd_virtual_router_discarded_total Packets discarded, by reason.
        # TYPE vipd_virtual_router_discarded_total counter
        vipd_virtual_router_discarded_total{\(router),reason="checksum"} 0
        vipd_virtual_router_discarded_total{\(router),reason="ttl"} 2
        # HELP vipd_tracker_up Whether the tracker is up.
        # TYPE vipd_tracker_up gauge
        vipd_tracker_up{tracker="docker",kind="process"} 0
        # HELP vipd_tracker_state_age_seconds Time since the tracker went up or down.
        # TYPE vipd_tracker_state_age_seconds gauge
        vipd_tracker_state_age_seconds{tracker="docker",kind="process"} 12.0
        # HELP vipd_tracker_weight The tracker's configured or computed weight, which is not always in effect.
        # TYPE vipd_tracker_weight gauge
        vipd_tracker_weight{tracker="docker",kind="process"} -120
        # HELP vipd_tracker_check_duration_seconds How long the last check took.
        # TYPE vipd_tracker_check_duration_seconds gauge
        vipd_tracker_check_duration_seconds{tracker="docker",kind="process"} 0.003
        # HELP vipd_tracker_checks_total Checks run by the tracker.
        # TYPE vipd_tracker_checks_total counter
        vipd_tracker_checks_total{tracker="docker",kind="process"} 20
        # HELP vipd_tracker_timeouts_total Checks that timed out.
        # TYPE vipd_tracker_timeouts_total counter
        vipd_tracker_timeouts_total{tracker="docker",kind="process"} 2
        # HELP vipd_peer_heard Whether an advertisement or a hello from the peer was ever received.
        # TYPE vipd_peer_heard gauge
        vipd_peer_heard{peer="swarm2",address="10.0.10.32"} 0
        vipd_peer_heard{peer="swarm3",address="10.0.10.33"} 1
        # HELP vipd_peer_info Always 1; the peer's VRRP version and checksum form are in the labels.
        # TYPE vipd_peer_info gauge
        vipd_peer_info{peer="swarm3",address="10.0.10.33",version="3",checksum="rfc9568"} 1
        # HELP vipd_peer_mismatches Configuration mismatches with the peer, and discarded advertisements.
        # TYPE vipd_peer_mismatches gauge
        vipd_peer_mismatches{peer="swarm2",address="10.0.10.32"} 0
        vipd_peer_mismatches{peer="swarm3",address="10.0.10.33"} 1
        # HELP vipd_peer_advertisement_interval_seconds The interval that the peer advertised last.
        # TYPE vipd_peer_advertisement_interval_seconds gauge
        vipd_peer_advertisement_interval_seconds{peer="swarm3",address="10.0.10.33"} 2.0
        # HELP vipd_peer_last_heard_seconds Time since the peer's last advertisement; absent if there was none.
        # TYPE vipd_peer_last_heard_seconds gauge
        vipd_peer_last_heard_seconds{peer="swarm3",address="10.0.10.33"} 0.4
        # HELP vipd_unknown_senders Multicast routers that are not in the cluster file.
        # TYPE vipd_unknown_senders gauge
        vipd_unknown_senders 0
        # HELP vipd_silences Pauses in the last week that were long enough for a takeover.
        # TYPE vipd_silences gauge
        vipd_silences{virtual_router="ingress"} 0
        # HELP vipd_longest_silence_seconds The longest of those pauses; 0 if there was none.
        # TYPE vipd_longest_silence_seconds gauge
        vipd_longest_silence_seconds{virtual_router="ingress"} 0.0

        """)
  }

  @Test func escapeLabels() {
    var status = NodeStatus.sample
    status.cluster = "a\"b\\c\nd é"
    #expect(PrometheusMetrics.text(for: status).contains(#"cluster="a\"b\\c\nd é""#))
  }

  /// Names and labels are valid for any status, and no sample appears twice.
  @Test func areWellFormed() {
    var status = NodeStatus.sample
    status.virtualRouters[0].interface = nil
    status.virtualRouters[0].activeRouter = nil
    for status in [status, NodeStatus.sample] {
      var names: Set<String> = []
      for line in PrometheusMetrics.text(for: status).split(separator: "\n") where !line.hasPrefix("#") {
        #expect(line.wholeMatch(of: /vipd_[a-z_]+(\{([a-z_]+="[^"\\]*",?)+\})? -?[0-9.]+/) != nil, "\(line)")
        let labels = line.matches(of: /(\w+)="/).map(\.output.1)
        #expect(Set(labels).count == labels.count, "a label appears twice: \(line)")
        #expect(names.insert(String(line.prefix { $0 != " " })).inserted, "duplicate: \(line)")
      }
    }
  }

  /// A node without virtual routers has only these metrics. There is no heading without a sample.
  @Test func leaveOutWhatIsNotThere() {
    let status = NodeStatus(
      cluster: "c", node: "n", version: "v", uptime: .zero, virtualRouters: [], trackers: [], peers: [],
      summary: ClusterSummary(problems: [], addresses: []),
      configuration: ConfigurationStatus(file: "f", digest: "d", loaded: .zero), pid: 1)
    let headings = PrometheusMetrics.text(for: status).matches(of: /# TYPE (\w+)/).map { String($0.output.1) }
    #expect(
      headings == [
        "vipd_build_info", "vipd_uptime_seconds", "vipd_drained", "vipd_healthy", "vipd_configuration_info",
        "vipd_configuration_age_seconds", "vipd_configuration_last_reload_successful", "vipd_connections",
        "vipd_old_connections", "vipd_connections_reset_total", "vipd_timer_delay_seconds",
        "vipd_timer_delay_max_seconds", "vipd_unexamined_packets_total", "vipd_unsigned_messages_total",
        "vipd_unknown_senders",
      ])
  }
}
