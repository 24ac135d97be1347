alerts: []
cluster: shop
nodes:
- address: 192.168.20.11
  name: web1
- address: 192.168.20.12
  name: web2
signing: null
trackers:
  nginx:
    process: nginx
    weight: null
  queue:
    script: 'test -e /run/shop/in-service && test ! -e /run/shop/maintenance && /usr/local/bin/check-queue
      --name ''orders: größe'' --limit 1000'
    shell: true
  site:
    http:
      host: www.example.com
      url: https://127.0.0.1/healthz
      verify: false
    rise: 2
virtual_routers:
- addresses:
  - 192.168.20.10/24
  name: shop
  notify: []
  track: &id001
  - nginx
  - site
  - queue
  verify: &id002
    failover: true
    tcp: 443
  vrid: 20
- addresses:
  - 192.168.20.20/24
  lease: 'on'
  name: api
  nodes:
  - web2
  - web1
  preempt: false
  track: *id001
  verify: *id002
  vrid: 21
