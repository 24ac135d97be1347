/// The keywords of keepalived: those that `KeepalivedReader` converts, and those that have no equivalent in the cluster
/// file, with advice for each. All others are reported too, so that no setting is lost unnoticed.
enum KeepalivedKeywords {
  static let converted = words(
    """
    global_defs vrrp_script vrrp_track_process track_process vrrp_track_file track_file vrrp_sync_group vrrp_instance
    router_id vrrp_version vrrp_mcast_group4 vrrp_mcast_group6 script interval timeout weight rise fall process
    full_command quorum file group sync_group_tracking_weight state interface virtual_router_id priority advert_int
    version nopreempt preempt_delay authentication auth_type auth_pass unicast_src_ip mcast_src_ip unicast_peer
    old_unicast_checksum track_script track_interface virtual_ipaddress virtual_ipaddress_excluded notify
    notify_master notify_backup notify_fault notify_stop
    virtual_server virtual_server_group script_user user global_tracking strict_mode vrrp_strict mcast_dst_ip unicast_ttl preempt
    virtual_routes auth_hmac v3_checksum_as_v2 no_virtual_ipaddress
    """)

  /// Whether the first argument of a keyword is a command.
  static func takesCommand(_ keyword: String) -> Bool {
    ["script", "misc_path", "notify"].contains(keyword) || keyword.hasPrefix("notify_")
  }

  /// What to do instead, for each keyword without an equivalent.
  static let advice = Dictionary(
    table.flatMap { severity, advice, keywords in words(keywords).map { ($0, (severity, advice)) } },
    uniquingKeysWith: { _, last in last })

  /// Options after an address, each with the number of its arguments.
  static let addressOptions = [
    "brd": 1, "broadcast": 1, "scope": 1, "label": 1, "peer": 1, "home": 0, "-nodad": 0, "mngtmpaddr": 0,
    "noprefixroute": 0, "autojoin": 0,
    "no_track": 0, "preferred_lft": 1, "use_vmac": 0, "track_group": 1,
  ]

  static let loadBalancing = """
    virtual_server: vipd does not balance load. Keep keepalived for that alone; on each host, instead of stopping it:
      1. remove the vrrp_instance and vrrp_sync_group blocks from keepalived.conf, and `ha_suspend`
      2. make it run as `keepalived --check`: DAEMON_ARGS in /etc/default/keepalived, or KEEPALIVED_OPTIONS in /etc/sysconfig/keepalived
      3. systemctl restart keepalived && systemctl enable --now vipd
    """

  private static func words(_ text: String) -> [String] { text.split(whereSeparator: \.isWhitespace).map(String.init) }

  private static let table: [(KeepalivedFinding.Severity, advice: String, keywords: String)] = [
    (
      .error,
      "vipd has no policy rules, which is a reason to stay with keepalived (or make them permanent, and remove them here)",
      "virtual_rules"
    ),
    (
      .warning,
      "vipd has no virtual MAC address. If a router or firewall needs one, or ignores gratuitous ARP, stay with keepalived",
      "use_vmac use_vmac_addr"
    ),
    (
      .error,
      "keepalived removes these when it stops, and vipd does not add them "
        + "(move them to the host's network configuration, and remove the block)",
      "static_ipaddress static_routes static_rules"
    ),
    (
      .warning,
      "vipd does not support BFD, so this no longer moves the address (use a tracker, or stay with keepalived)",
      "bfd_instance track_bfd"
    ),
    (
      .warning, "start vipd and its helpers there, with drop-ins for their units",
      "net_namespace vrf"
    ),
    (
      .warning,
      "keepalived drops packets to the virtual addresses, but vipd always accepts them (if you relied on that, use a firewall to reject them)",
      "no_accept"
    ),
    (
      .warning, "not carried over (use `notify` in the new file, or read `vipctl watch --json`)",
      """
      enable_dbus notify_fifo notify_fifo_script vrrp_notify_fifo vrrp_notify_fifo_script lvs_notify_fifo lvs_notify_fifo_script
      fifo_write_vrrp_states_on_reload notify_priority_changes vrrp_notify_priority_changes notify_deleted notify_master_rx_lower_pri
      """
    ),
    (
      .warning, "not carried over (use ExecStartPre= or ExecStopPost= in a drop-in of vipd's unit)",
      "startup_script shutdown_script"
    ),
    (
      .warning, "vipd does not create the file (use tmpfiles.d)",
      "init_file"
    ),
    (
      .note, "vipd has no built-in mail and no SNMP (use `alerts`, or its rules for Prometheus)",
      """
      snmp_socket enable_snmp_vrrp enable_snmp_checker enable_snmp_rfc enable_snmp_rfcv2 enable_snmp_rfcv3 enable_snmp_keepalived
      enable_traps notification_email notification_email_from email_faults no_email_faults smtp_server smtp_helo_name
      smtp_connect_timeout smtp_alert_checker no_checker_emails snmp_rs_stats_update_interval
      snmp_vs_stats_update_interval
      """
    ),
    (
      .warning, "not carried over (use `preempt: {after: …}`, or `rise` and `fall`)",
      "interface_up_down_delays"
    ),
    (
      .error,
      "vipd has no delay for a process, so each restart would move the address (remove the line to accept that, or "
        + "track a vrrp_script with `pgrep -x NAME`, `rise`, and `fall` instead)",
      "delay fork_delay terminate_delay"
    ),
    (
      .warning,
      "not carried over, and `preempt: {after: …}` does not replace it: a host that boots while its switch port "
        + "blocks traffic becomes a holder until the port opens, and runs its MASTER script",
      "vrrp_startup_delay vrrp_delay_after_boot"
    ),
    (
      .warning, "not carried over (use `ipvsadm --start-daemon`)",
      "lvs_sync_daemon lvs_sync_daemon_interface"
    ),
    (
      .warning, "not carried over, so the address may move at different times than before",
      "quorum_max param_match down_timer_adverts vrrp_down_timer_adverts dont_track_primary"
    ),
    (
      .warning, "vipd sends mail through `alerts` (/usr/share/doc/vipd/guides/Monitoring.md has the script)",
      "smtp_alert smtp_alert_vrrp"
    ),
    (
      .warning,
      "vipd always tracks an address's link, so losing it moves all addresses; while no node has that link, a failed "
        + "check with a weight moves nothing (if VRRP uses another link, give the address its own virtual router, "
        + "but only once no host runs keepalived)",
      "no_track"
    ),
    (.warning, "vipd adds the address without a peer, so there is no route to that peer (add one to `routes`)", "peer"),
    (
      .warning,
      "not carried over, so the holder can get a route to the address's whole subnet "
        + "(to avoid that, write the address as /32 or /128, with its `interface`)",
      "noprefixroute"
    ),
    (
      .warning,
      "not carried over: vipd's IPv4 addresses are always preferred, and its IPv6 addresses are always deprecated, "
        + "so the host avoids sending from those (if it must, give a route a `source`)",
      "preferred_lft"
    ),
    (
      .note, "vipd has no such option, and does not need it",
      "use_ipvlan brd broadcast scope label home mngtmpaddr autojoin"
    ),
    (
      .note, "not needed with vipd",
      """
      track_group default_interface net_namespace_ipvs dbus_service_name instance use_pid_dir linkbeat_use_polling child_wait_time
      startup_script_timeout shutdown_script_timeout max_auto_priority vrrp_priority vrrp_no_swap vrrp_rt_priority vrrp_rlimit_rttime
      vrrp_rlimit_rtime vrrp_cpu_affinity checker_priority checker_no_swap checker_rt_priority checker_rlimit_rttime
      checker_cpu_affinity bfd_priority bfd_no_swap bfd_rt_priority bfd_rlimit_rttime bfd_cpu_affinity process_names process_name
      vrrp_process_name checker_process_name bfd_process_name process_monitor_rcv_bufs enable_script_security use_symlink_paths
      init_fail config_save_dir description debug vrrp_higher_prio_send_advert vrrp_lower_prio_no_advert higher_prio_send_advert
      lower_prio_no_advert vrrp_skip_check_adv_addr vrrp_check_unicast_src vrrp_version_check skip_check_adv_addr check_unicast_src
      native_ipv6 accept nftables nftables_priority nftables_ifindex garp_group vrrp_garp_master_delay vrrp_garp_master_repeat
      vrrp_garp_master_refresh vrrp_garp_master_refresh_repeat vrrp_garp_lower_prio_delay vrrp_garp_lower_prio_repeat
      vrrp_garp_interval vrrp_gna_interval vrrp_garp_extra_if vrrp_min_garp garp_master_delay garp_master_repeat garp_master_refresh
      garp_master_refresh_repeat garp_lower_prio_delay garp_lower_prio_repeat garp_extra_if vmac_xmit_base dynamic_interfaces
      track_src_ip promote_secondaries disable_local_igmp vrrp_netlink_cmd_rcv_bufs vrrp_netlink_cmd_rcv_bufs_force
      vrrp_netlink_monitor_rcv_bufs vrrp_netlink_monitor_rcv_bufs_force vrrp_rx_bufs_policy vrrp_rx_bufs_multiplier rs_init_notifies
      log_unknown_vrids umask include_check json_version vmac_prefix vmac_addr_prefix vrrp_iptables vrrp_ipsets
      vrrp_owner_ignore_adverts lvs_timeouts lvs_flush lvs_flush_on_stop lvs_netlink_cmd_rcv_bufs lvs_netlink_monitor_rcv_bufs
      checker_log_all_failures iproute_usr_dir iproute_etc_dir thread_timer_expired disable_script_security reload_repeat
      tmp_config_directory random_seed unicast_fault_no_peer kernel_rx_buf_size namespace_with_ipsets bfd_rlimit_rtime
      checker_rlimit_rtime data_use_instance dbus_no_interface_name json_dump_file linkbeat_interfaces lvs_flush_onstop
      lvs_netlink_cmd_rcv_bufs_force lvs_netlink_monitor_rcv_bufs_force lvs_process_name min_auto_priority_delay nftables_counters
      nftables_ipvs nftables_ipvs_priority nftables_ipvs_start_fwmark owner_ignore_adverts process_monitor_rcv_bufs_force
      reload_check_config reload_file reload_time_file state_dump_file stats_dump_file timer_expired_backup vmac_garp_intvl
      vrrp_vmac_garp_intvl set_supplementary_groups SSL lvs_id -nodad
      """
    ),
  ]
}
