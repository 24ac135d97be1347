// The cases that Benchmarks.md reports on. A test makes sure that they have each value of each dimension.

extension Case {
  static func fixedSet() throws -> [Case] {
    try fixedNames.split(separator: "\n").map { name in try Case(name: String(name)) }
  }

  private static let fixedNames = """
    host-crash/holder/for-good/plain
    host-crash/holder/for-good/three+script+dual-stack+nat+web-proxy
    host-crash/holder/for-good/unit
    host-crash/holder/for-good/keepalived-first
    host-crash/holder/for-good/keepalived-second
    host-crash/holder/5s/plain
    host-crash/holder/5s/no-preempt
    host-crash/holder/drill/three
    host-crash/standby/5s/three
    host-crash/all/2s/three+script

    host-pause/holder/moment/plain
    host-pause/holder/2s/plain
    host-pause/holder/2s/unit
    host-pause/holder/2s/gateway
    host-pause/holder/2s/three+script+nat+web-proxy
    host-pause/holder/2s/vrrp-only
    host-pause/holder/5s/plain
    host-pause/holder/repeated/plain
    host-pause/standby/2s/plain
    host-pause/all/2s/three
    host-pause/all/5s/plain

    link-down/holder/moment/plain
    link-down/holder/2s/dual-stack
    link-down/holder/for-good/plain
    link-down/holder/for-good/two-networks
    link-down/holder/repeated/plain
    link-down/holder/repeated/web-proxy
    link-down/standby/repeated/plain
    link-down/all/5s/plain

    private-link-down/holder/for-good/two-networks
    private-link-down/all/5s/three+two-networks

    port-silent/holder/2s/plain
    port-silent/holder/5s/plain
    port-silent/holder/for-good/two-networks
    port-silent/standby/5s/plain
    port-silent/all/2s/three

    port-queue/holder/2s/plain
    port-queue/standby/2s/plain

    port-blocked/holder/5s/no-preempt
    port-blocked/standby/5s/plain
    port-blocked/all/5s/plain

    port-drops-ip/holder/for-good/plain
    port-drops-ip/holder/for-good/three+demotion
    port-drops-ip/holder/for-good/three+web-proxy+demotion
    port-drops-ip/standby/5s/plain
    port-drops-ip/standby/for-good/plain

    ipv6-loss/all/for-good/dual-stack

    firewall/holder/1s/plain
    firewall/holder/1s/three+demotion
    firewall/all/1s/three
    firewall/holder/for-good/script
    firewall/holder/for-good/three+unit+keepalived-second
    firewall/standby/5s/plain

    firewall-vrrp/standby/for-good/plain
    firewall-vrrp/all/for-good/three

    daemon-kill/holder/moment/plain
    daemon-kill/holder/for-good/plain
    daemon-kill/holder/2s/keepalived-second
    daemon-kill/all/for-good/plain

    daemon-stall/holder/2s/plain
    daemon-stall/holder/2s/web-proxy
    daemon-stall/holder/5s/plain
    daemon-stall/holder/repeated/plain

    helper-kill/holder/moment/script

    helper-stall/holder/5s/script
    helper-stall/holder/for-good/unit

    service-crash/holder/moment/script
    service-crash/holder/for-good/script
    service-crash/holder/for-good/script+vrrp-only
    service-crash/holder/for-good/plain
    service-crash/holder/repeated/script+nat
    service-crash/holder/for-good/script+notify-restart
    service-crash/holder/for-good/script+two-networks+isolated
    service-crash/holder/drill/script
    service-crash/holder/drill/script+notify-log
    service-crash/holder/drill/script+notify-restart
    service-crash/all/2s/three+script

    service-stall/holder/2s/script
    service-stall/holder/for-good/script

    userland-stall/holder/for-good/script

    unit-failure/holder/5s/unit
    unit-failure/holder/for-good/unit

    backend-failure/all/2s/three+script
    backend-failure/all/2s/script+web-proxy
    backend-stall/all/5s/script

    start/holder/moment/plain
    start/standby/moment/plain
    start/all/moment/three+script

    restart/holder/moment/plain
    restart/holder/repeated/unit
    restart/all/moment/three+script

    stop/holder/for-good/plain
    stop/holder/for-good/three+script+nat+web-proxy
    stop/holder/5s/unit
    stop/holder/5s/dual-stack+keepalived-second

    drain/holder/for-good/plain
    drain/holder/for-good/three+script+nat+web-proxy

    reload/all/repeated/script+dual-stack+gateway
    rejected-reload/holder/moment/script

    nothing/all/for-good/three+script+notify-log+web-proxy
    nothing/all/for-good/two-networks+isolated
    """
}
