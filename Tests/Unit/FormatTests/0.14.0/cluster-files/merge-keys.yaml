# Anchors, aliases, and merge keys. A mapping's own keys override the merged ones, and an earlier merge a later one.
cluster: merged
nodes:
  - {name: web1, address: 192.168.20.11}
  - {name: web2, address: 192.168.20.12}
trackers:
  site: &strict {tcp: 443, weight: -50, rise: 2}
  admin: &mild {tcp: 8443, weight: -5}
  api: {<<: [*mild, *strict], tcp: 9443}
virtual_routers:
  - &first
    name: red
    vrid: 31
    addresses: [192.168.20.101/24]
    interval: 500ms
    track: [site, admin, api]
  - <<: *first
    name: blue
    vrid: 32
    addresses: [192.168.20.102/24]
    nodes: [web2, web1]
