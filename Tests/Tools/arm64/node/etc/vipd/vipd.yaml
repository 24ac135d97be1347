cluster: mixed
nodes:
  - {name: arm64, address: 192.0.2.201}
  - {name: amd64, address: 192.0.2.202}
trackers:
  web: {http: "http://127.0.0.1/"}
  script: {script: [/bin/test, "!", -e, /run/broken]}
virtual_routers:
  # The VRID, like the addresses, has a byte above 127, because C's char is unsigned on arm64 and signed on amd64.
  - {name: site, vrid: 200, addresses: [192.0.2.200/24], track: [web, script]}
