# Two nginx hosts and one virtual address. Normally the first host holds it. If nginx or the host fails, the second takes over.

cluster: web

nodes:                              # in order of preference
  - name: web1
    address: 192.168.20.11
  - name: web2
    address: 192.168.20.12

trackers:
  nginx:
    process: nginx                  # is it running? vipd detects its exit immediately
  site:
    http: {url: "http://127.0.0.1/healthz", host: www.example.com}   # your site, on this host
    timeout: 2s                     # and does it respond?
    rise: 2
    fall: 2                         # one failed request does not move the address, two in a row do

virtual_routers:
  - name: web
    vrid: 20
    addresses: [192.168.20.10/24]
    track: [nginx, site]
    verify: {tcp: 80, failover: true}   # the address leaves a holder that the standby cannot reach
    # The next two lines need a network that does not filter source addresses. Most clouds filter them, and open
    # connections then hang after a planned move instead of being reset, without a warning in `vipctl status`.
    # connections: keep             # connections survive a drain, and a stop for 15 s
    # interval: 300ms               # a dead host is replaced within a second. Use it only with `connections: keep`
    # After a reboot, web1 must be healthy for 30 s before it takes the address back. This lets nginx warm its caches, and a
    # host in a boot loop does not cause outages.
    preempt: {after: 30s}
