# Durations with longer unit names, and YAML's other spellings of null.
cluster: spelled
nodes:
  - {name: web1, address: 192.168.20.11}
  - {name: web2, address: 192.168.20.12}
signing: NULL
trackers:
  site: {tcp: 443, interval: 2sec, timeout: 1500 milliseconds}
virtual_routers:
  - name: web
    vrid: 20
    addresses: [192.168.20.10/24]
    nodes: Null
    interval: 500msec
    preempt: {after: 2 minutes}
    track: [site]
