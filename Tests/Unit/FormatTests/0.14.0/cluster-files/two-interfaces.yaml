# Hosts with two interfaces. VRRP runs on the private network, where the nodes have addresses of their own; the virtual
# address is public, on the other interface, where the nodes need no addresses of their own.

cluster: edge

nodes:
  - name: edge1
    address: 10.20.0.1              # on the private network; vipd finds the interface from this address
  - name: edge2
    address: 10.20.0.2

trackers:
  haproxy:
    process: haproxy
  port:
    http: {url: "https://127.0.0.1/", host: www.example.com}   # your site, on this host
    interval: 1s
    timeout: 500ms
    rise: 3

virtual_routers:
  - name: public
    vrid: 51
    addresses:
      # eth1 is the public interface on every node.
      - {address: 203.0.113.9/28, interface: eth1}
      # On the private network, where the application's own servers reach the proxy; it moves with the public address.
      - 10.20.0.10/24
    track: [haproxy, port]
    verify: {tcp: 443}              # the standby needs a route to the public address for this
