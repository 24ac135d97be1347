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
    http: http://127.0.0.1/healthz
    interval: 2s                    # and does it respond?
    timeout: 1s
    rise: 2
    fall: 2                         # one failed request does not move the address, two in a row do

virtual_routers:
  - name: web
    vrid: 20
    addresses: [192.168.20.10/24]
    track: [nginx, site]
    verify: {tcp: 80}               # the standby connects to this port, and `vipctl status` shows the result
    # If your network filters source addresses, as most clouds do, delete the next two lines. Open connections
    # would hang after a planned move instead of being reset, and `vipctl status` would not warn.
    connections: keep               # open connections survive a planned move
    interval: 300ms                 # a dead host is replaced within a second. Use it only with `connections: keep`
    # After a reboot, web1 must be healthy for 30 s before it takes the address back. This lets nginx warm its caches, and a
    # host in a boot loop does not cause outages.
    preempt: {after: 30s}
