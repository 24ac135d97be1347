# Three Docker Swarm managers with Traefik on each, and one virtual address in front of them.
# Put the same file on every manager as /etc/vipd/vipd.yaml. `vipctl check` shows where each failure moves the address.
# traefik-stack.yaml has the matching stack.

cluster: swarm-prod

nodes:                              # each manager finds its own entry by its address
  - {name: swarm1, address: 192.168.20.31, priority: 250}
  - {name: swarm2, address: 192.168.20.32, priority: 240}
  - {name: swarm3, address: 192.168.20.33, priority: 230}

# The health checks. While one fails, its weight is added to that manager's priority. Traefik has the larger weight,
# because it can keep serving without dockerd. If you leave the weights out, vipd computes them.
trackers:
  dockerd: {docker: {service: web_traefik}, interval: 5s, weight: -50}   # dockerd responds, and runs Traefik
  membership: {swarm: on, weight: -50}   # this manager is in the Swarm, so Traefik gets its routes
  traefik: {http: "http://127.0.0.1/ping", timeout: 2s, weight: -100}   # start Traefik with --ping.entrypoint=web

virtual_routers:
  - name: main
    vrid: 39                        # 1 to 255; no other VRRP router on this network may use it
    addresses: [192.168.20.39/24]   # the address in your DNS records; do not configure it on any host
    track: [dockerd, membership, traefik]
    verify: {tcp: 443, failover: true}   # the address leaves a holder that the standbys cannot reach
    # The next two lines need a network that does not filter source addresses. Most clouds filter them, and open
    # connections then hang after a planned move instead of being reset, without a warning in `vipctl status`.
    connections: keep               # connections survive a drain, and a stop for 15 s. Use it for a web proxy, never for a database
    interval: 300ms                 # a dead host is replaced within a second. Use it only with `connections: keep`
