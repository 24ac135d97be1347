# One virtual address for the API servers of three Kubernetes control plane nodes. Start vipd first, and then run
# `kubeadm init --control-plane-endpoint 192.168.20.10:6443`.
# Delete `connections: keep` if your network filters source addresses, as most clouds do.

cluster: kubernetes

nodes:                              # in order of preference
  - {name: cp1, address: 192.168.20.11}
  - {name: cp2, address: 192.168.20.12}
  - {name: cp3, address: 192.168.20.13}

trackers:
  port:
    tcp: 6443                       # is the API server listening?
  ready:
    http:
      url: https://127.0.0.1:6443/readyz
      verify: false                 # the host does not trust the cluster's CA
    fall: 10                        # a short stall of etcd does not move the address

virtual_routers:
  - name: api
    vrid: 10
    addresses: [192.168.20.10/24]
    track: [port, ready]
    connections: keep               # watches survive a planned move, and are reset after a failure
