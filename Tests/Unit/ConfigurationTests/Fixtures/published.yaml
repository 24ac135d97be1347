# The field's best-known published configuration for three Swarm managers, in our words: priorities 200, 100 and 50,
# `pgrep dockerd` every second with weight +20, `pgrep traefik` every 30 s with weight +10.
cluster: published
nodes:
  - {name: swarm1, address: 10.0.10.31, priority: 200}
  - {name: swarm2, address: 10.0.10.32, priority: 100}
  - {name: swarm3, address: 10.0.10.33, priority: 50}
trackers:
  docker:
    script: [/usr/bin/pgrep, dockerd]
    interval: 1s
    weight: +20
  traefik:
    script: [/usr/bin/pgrep, traefik]
    interval: 30s
    weight: +10
virtual_routers:
  - name: ingress
    vrid: 51
    addresses: [10.0.10.39/24]
    interval: 1s
    track: [docker, traefik]
