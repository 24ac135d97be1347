# Two addresses that are both in use: normally, each of the first two nodes holds one, and DNS spreads the clients over them
# (two A and two AAAA records for one name). When a node fails, another holds both. Every node uses IPv4 and IPv6; the addresses
# of a virtual router move together, regardless of address family.
# Delete `connections: keep` if your network filters source addresses, as most clouds do.

cluster: dual

nodes:
  - name: node1
    address: [10.30.0.11, "fd30::11"]
  - name: node2
    address: [10.30.0.12, "fd30::12"]
  - name: node3
    address: [10.30.0.13, "fd30::13"]

trackers:
  traefik:
    process: traefik
  proxy:
    http: {url: "https://127.0.0.1/", host: www.example.com}   # your site, on this host
    interval: 1s
    timeout: 500ms
    rise: 2

virtual_routers:
  - name: red
    vrid: 31
    addresses: [10.30.0.101/24, "fd30::101/64"]
    nodes: [node1, node2, node3]    # node1 first, …
    track: [traefik, proxy]
    verify: {tcp: 443}
    connections: keep               # connections survive a drain, and a stop for 15 s

  - name: blue
    vrid: 32
    addresses: [10.30.0.102/24, "fd30::102/64"]
    nodes: [node2, node1, node3]    # … node2 first: the opposite order gives the opposite roles
    track: [traefik, proxy]
    verify: {tcp: 443}
    connections: keep               # connections survive a drain, and a stop for 15 s
