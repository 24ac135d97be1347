# Two Docker hosts with a DNS server in a container on each, and one virtual address in front of them.
# Both hosts get the same file. compose.yaml has the matching containers.

cluster: home

nodes:                              # in order of preference; each host finds its own entry by its address
  - {name: dns1, address: 192.168.20.31}
  - {name: dns2, address: 192.168.20.32}

trackers:
  pihole: {docker: {container: pihole}, timeout: 5s}   # the container's exact name in `docker ps`

virtual_routers:
  - name: dns
    vrid: 53                        # 1 to 255; no other VRRP router on this network may use it
    addresses: [192.168.20.53/24]   # the address that your clients use; do not configure it on any host
    track: [pihole]
