# Three Docker Swarm managers, a reverse proxy on each (Traefik, HAProxy or nginx), and one
# address in front of them. Put the same file on every manager as /etc/vipd/vipd.yaml. Each finds its own entry by its address.
#
#   vipctl check FILE       checks the file, and shows where each failure moves the address

cluster: swarm-prod

nodes:                              # in order of preference
  - {name: swarm1, address: 192.168.20.31}
  - {name: swarm2, address: 192.168.20.32}
  - {name: swarm3, address: 192.168.20.33}

# The health checks. Each manager runs them for itself. The file sets no weights, so vipd computes them: a manager with a failed
# check ranks below every manager with fewer failed ones.
trackers:
  proxy: {docker: {service: proxy}} # the container of the service `proxy` runs on this manager
  swarm: {swarm: on}                # this manager is active, and the Swarm has a leader

virtual_routers:
  - name: ingress
    vrid: 12                        # 1 to 255; no other VRRP router on this network may use it
    addresses: [192.168.20.39/24]      # the address in the DNS record; do not configure it on any host
    track: [proxy, swarm]
    verify: {tcp: 443}              # the standbys try this port from outside, and `vipctl status` shows the result
    connections: keep               # open connections outlive a planned move. Right for a web proxy, wrong for a database
    interval: 300ms                 # a dead host is replaced within a second. Use it only with `connections: keep`
