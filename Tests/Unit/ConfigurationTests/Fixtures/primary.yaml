cluster: db
nodes:
  - {name: db1, address: 192.168.20.31}
  - {name: db2, address: 192.168.20.32}
trackers:
  patroni: {http: "http://127.0.0.1:8008/primary", primary: true}
virtual_routers:
  - {name: postgres, vrid: 14, addresses: [192.168.20.40/24], track: [patroni]}
