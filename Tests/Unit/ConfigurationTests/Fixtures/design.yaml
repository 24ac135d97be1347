cluster: swarm-prod
nodes:                              # in order of preference
  - name: swarm1
    address: 10.0.10.31             # VRRP is spoken from here
    priority: 200                   # optional; from the order when left out on all
  - name: swarm2
    address: 10.0.10.32
    priority: 150
  - name: swarm3
    address: 10.0.10.33
    priority: 100
trackers:
  docker:
    process: dockerd                # exactly one kind key per tracker
    weight: -120                    # as keepalived's: <0 subtract on failure, >0 add on success, 0 release the address
  proxy:
    script: [/usr/local/bin/check-site, --port, "443"]
    interval: 1s
    timeout: 500ms
    rise: 2
    fall: 1
virtual_routers:
  - name: ingress
    vrid: 12
    addresses: [10.0.10.39/24]      # or {address: 203.0.113.9/28, interface: eth1}: VRRP on the private network,
    interval: 1s                    #   the address on the public one; 10ms to 40.95s
    track: [docker, proxy]
    # nodes: [swarm2, swarm1]       # default: all, in order; a subset or another order for this address
    # interface: ens160             # default: the interface that holds the node's address
    # preempt: true                 # true | false | {after: 30s}
control:
  socket: /run/vipd/vipd.sock
  listen: 127.0.0.1:9112            # read-only HTTP for monitoring; `off` to disable
