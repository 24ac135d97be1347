# Alerts on vipd's metrics, for Prometheus. Scrape every node of a cluster (control.listen in the cluster file).
#
# vipd evaluates the cluster itself, as in `vipctl status`, and exports each problem as a series of `vipd_problem`. Every node reports
# on the whole cluster, so there is one alert for each problem, not one for each node.
# A dead node also raises VipdDown, because Prometheus cannot reach it.
groups:
  - name: vipd
    rules:
      - record: vipd:problem
        expr: max by (cluster, kind, severity, node, virtual_router, address, summary) (vipd_problem)

      # An address is not held, is unhealthy, is unreachable from all standbys (with `verify`), or has two holders.
      - alert: VipdCritical
        expr: vipd:problem{severity="critical"} == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.summary }}"
          action: "`vipctl status` on any node says what is wrong, and names the next step."

      # No single node can detect the next three. They last longer than one scrape, even at the default interval of 1 min.
      - record: vipd:address_installed
        expr: vipd_virtual_address_installed{address!~"fe80:.*"} * on (job, instance) group_left (cluster) vipd_build_info
      - alert: VipdSeveralHolders
        expr: >
          sum by (cluster, virtual_router, address) (vipd:address_installed) > 1
          unless on (cluster, virtual_router) vipd:problem{kind="several_holders"}
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $value }} nodes have {{ $labels.address }}"
          action: "Run `vipctl status` on each node. If they do not hear each other, repair the network between them."
      - alert: VipdNoHolder
        expr: >
          count by (cluster, virtual_router, address) (vipd_address_state)
          unless on (cluster, virtual_router) vipd_address_state{state!~"not_held|unknown|starting"}
          unless on (cluster, virtual_router)
            vipd_virtual_router_active_router_info * on (job, instance) group_left (cluster) vipd_build_info
          unless on (cluster, virtual_router) vipd:problem{kind="no_holder"}
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }}: no reachable node knows a holder of {{ $labels.address }}"
          action: "Run `vipctl status` on each node."
      # Give each cluster a job of its own, with vipd in its name.
      - alert: VipdAllDown
        expr: max by (job) (up{job=~".*vipd.*"}) == 0
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: vipd is not responding on any node"
          action: "`systemctl status vipd` on each node. Without vipd, no node keeps the addresses."

      # No address is known to fail, but the next failure may cause an outage.
      - alert: VipdWarning
        # If a check fails on every node, VipdCritical says so once.
        expr: >
          vipd:problem{severity="warning", kind!~"drained_node|tracker"} == 1
          or (vipd:problem{kind="tracker"} == 1 unless on (cluster) vipd:problem{kind="unhealthy_holder"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.summary }}"
          action: "`vipctl status` on any node says what is wrong, and names the next step."
      # Each failure or maintenance moves an address twice: away, and back.
      - alert: VipdFlapping
        expr: max by (cluster, virtual_router, address) (vipd_address_recent_moves) >= 6
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.address }} has moved {{ $value }} times in the last hour"
          action: "`vipctl history` on any node shows the cause of each move."
      # The details of a `failed_hook`, for which one of the alerts above fires too.
      - alert: VipdHookFails
        expr: vipd_hooks_failing_seconds > 10
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.virtual_router }} has been failing for {{ $value | humanizeDuration }}: {{ $labels.failure }}"
          action: "Fix the cause. vipd tries again at least once a minute."

      - alert: VipdDrained
        expr: vipd:problem{kind="drained_node"} == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.node }} has been drained for a day"
          action: "`vipctl resume` on that node, when its maintenance is over."
      # A vipd that does not run cannot report that itself.
      - alert: VipdDown
        expr: up{job=~".*vipd.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: vipd is not responding"
          action: "`systemctl status vipd` and `journalctl -u vipd` on that node."
