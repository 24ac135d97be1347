# promtool test rules: what fires when, and for whom.
rule_files: [vipd.rules.yml]
evaluation_interval: 15s
tests:
  - name: two nodes report the same problem, which is one alert; a short one is none
    interval: 15s
    input_series:
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="unreachable",severity="critical",node="",virtual_router="v",address="10.0.0.9",summary="10.0.0.9 is unreachable from the standbys"}', values: _x4 1x16}
      - {series: 'vipd_problem{job="vipd",instance="b",cluster="c",kind="unreachable",severity="critical",node="",virtual_router="v",address="10.0.0.9",summary="10.0.0.9 is unreachable from the standbys"}', values: _x5 1x16}
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="tracker",severity="warning",node="b",virtual_router="",address="",summary="the health check proxy fails on b"}', values: 1x4 stale}
    alert_rule_test:
      - {eval_time: 60s, alertname: VipdCritical, exp_alerts: []}
      - {eval_time: 4m, alertname: VipdWarning, exp_alerts: []}
      - eval_time: 90s
        alertname: VipdCritical
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, kind: unreachable, virtual_router: v, address: 10.0.0.9, summary: "10.0.0.9 is unreachable from the standbys"}
            exp_annotations:
              summary: "c: 10.0.0.9 is unreachable from the standbys"
              action: "`vipctl status` on any node says what is wrong, and names the next step."

  - name: a failed check is a warning after two minutes; a drain only after a day
    interval: 1m
    input_series:
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="tracker",severity="warning",node="b",virtual_router="",address="",summary="the health check proxy fails on b"}', values: 1x5}
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="drained_node",severity="warning",node="a",virtual_router="",address=""}', values: 1x1500}
      - {series: 'up{job="vipd",instance="b"}', values: 0x5}
    alert_rule_test:
      - eval_time: 4m
        alertname: VipdWarning
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, kind: tracker, node: b, summary: the health check proxy fails on b}
            exp_annotations:
              summary: "c: the health check proxy fails on b"
              action: "`vipctl status` on any node says what is wrong, and names the next step."
      - eval_time: 4m
        alertname: VipdDown
        exp_alerts:
          - exp_labels: {severity: warning, job: vipd, instance: b}
            exp_annotations:
              summary: "b: vipd is not responding"
              action: "`systemctl status vipd` and `journalctl -u vipd` on that node."
      - {eval_time: 23h, alertname: VipdDrained, exp_alerts: []}
      - eval_time: 1450m
        alertname: VipdDrained
        exp_alerts:
          - exp_labels: {severity: info, cluster: c, kind: drained_node, node: a}
            exp_annotations:
              summary: "c: a has been drained for a day"
              action: "`vipctl resume` on that node, when its maintenance is over."

  - name: an address that moves away and back is no alert, but three times in an hour is one
    interval: 1m
    input_series:
      - {series: 'vipd_address_recent_moves{job="vipd",instance="a",cluster="c",virtual_router="v",address="10.0.0.9"}', values: 2 4 6}
      - {series: 'vipd_address_recent_moves{job="vipd",instance="b",cluster="c",virtual_router="v",address="10.0.0.9"}', values: 2 4 6}
    alert_rule_test:
      - {eval_time: 1m, alertname: VipdFlapping, exp_alerts: []}
      - eval_time: 2m
        alertname: VipdFlapping
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, virtual_router: v, address: 10.0.0.9}
            exp_annotations:
              summary: "c: 10.0.0.9 has moved 6 times in the last hour"
              action: "`vipctl history` on any node shows the cause of each move."

  - name: a check that fails on every node is one alert
    interval: 1m
    input_series:
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="unhealthy_holder",severity="critical"}', values: 1x5}
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="tracker",severity="warning",node="a"}', values: 1x5}
      - {series: 'vipd_problem{job="vipd",instance="a",cluster="c",kind="tracker",severity="warning",node="b"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: VipdWarning, exp_alerts: []}
  - name: two holders in a partition are critical, but not two in the scrapes around a move
    interval: 1m
    input_series:
      - {series: 'vipd_build_info{job="vipd",instance="a",cluster="c"}', values: 1x6}
      - {series: 'vipd_build_info{job="vipd",instance="b",cluster="c"}', values: 1x6}
      - {series: 'vipd_virtual_address_installed{job="vipd",instance="a",virtual_router="v",address="10.0.0.9/24"}', values: 1 1 0 1 1 1}
      - {series: 'vipd_virtual_address_installed{job="vipd",instance="b",virtual_router="v",address="10.0.0.9/24"}', values: 0 1 1 1 1 1}
    alert_rule_test:
      - {eval_time: 105s, alertname: VipdSeveralHolders, exp_alerts: []}
      - eval_time: 5m
        alertname: VipdSeveralHolders
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, virtual_router: v, address: 10.0.0.9/24}
            exp_annotations: {summary: "c: 2 nodes have 10.0.0.9/24", action: "Run `vipctl status` on each node. If they do not hear each other, repair the network between them."}
  - name: a holder without vipd is a holder, and none is critical
    interval: 1m
    input_series:
      - {series: 'vipd_build_info{job="vipd",instance="a",cluster="c"}', values: 1x6}
      - {series: 'vipd_build_info{job="vipd",instance="b",cluster="c"}', values: 1x6}
      - {series: 'vipd_address_state{job="vipd",instance="a",cluster="c",virtual_router="v",address="10.0.0.9",state="unknown"}', values: 1x6}
      - {series: 'vipd_virtual_router_active_router_info{job="vipd",instance="a",virtual_router="v"}', values: 1 1 1 stale}
    alert_rule_test:
      - {eval_time: 105s, alertname: VipdNoHolder, exp_alerts: []}
      - eval_time: 5m
        alertname: VipdNoHolder
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, virtual_router: v, address: 10.0.0.9}
            exp_annotations: {summary: "c: no reachable node knows a holder of 10.0.0.9", action: "Run `vipctl status` on each node."}
  - name: vipd dead on all nodes is critical, but not one failed scrape
    interval: 1m
    input_series:
      - {series: 'up{job="vipd",instance="a"}', values: 0x6}
      - {series: 'up{job="vipd",instance="b"}', values: 1 0 1 0 0 0}
    alert_rule_test:
      - {eval_time: 105s, alertname: VipdAllDown, exp_alerts: []}
      - eval_time: 5m
        alertname: VipdAllDown
        exp_alerts:
          - exp_labels: {severity: critical, job: vipd}
            exp_annotations: {summary: "vipd: vipd is not responding on any node", action: "`systemctl status vipd` on each node. Without vipd, no node keeps the addresses."}
