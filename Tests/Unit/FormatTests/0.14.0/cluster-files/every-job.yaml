# A cluster file that gives the helpers a job of each kind.
cluster: lab
nodes:
  - {name: n1, address: 10.0.10.31}
  - {name: n2, address: 10.0.10.32}
  - {name: n3, address: 10.0.10.33}
trackers:
  site: {script: [/usr/local/bin/check-site, --port, "443", "true", "a b"], interval: 2s, timeout: 1s, rise: 2, fall: 2}
  page: {http: {url: "http://127.0.0.1:8081/ping", host: www.example.com, status: [200-299, 401], body: OK}}
  port: {tcp: 8081}
  daemon: {process: {command_line: service.py, count: 1}}
  load: {file: {path: /run/weight, holds: weight}}
  link: {interface: eth0}
  line: {script: "test -d /run && echo 'it''s \"fine\"'", shell: true}
  proxy: {docker: {service: web_proxy}, interval: 5s}
  manager: {swarm: {grace_period: 20s}, nodes: [n3]}
  backend: {unit: backend.service, nodes: [n3]}
virtual_routers:
  - name: main
    vrid: 39
    addresses: [10.0.10.40/24, 10.0.10.39/24]
    track: [site, page, port, daemon, load, link, line, proxy, manager, backend]
    verify: {tcp: 8080, failover: true}
    connections: keep
    preempt: {after: 2s}
    notify:
      - [/usr/local/bin/on-role, $STATE, "1"]
      - {http: {url: "http://127.0.0.1:8081/hook/${node}", body: '{"role": "${role}"}'}}
  - name: second
    vrid: 41
    addresses: [10.0.10.41/24]
    nodes: [n2, n1]
    verify: {http: "http://www.example.com:8081/"}
    notify: [/bin/false]
    timeout: 10s
alerts:
  - {http: {url: "http://127.0.0.1:8081/alert", body: "${status}"}}
  - {http: {url: "http://127.0.0.1:8081/busy"}}
  - {run: [/usr/local/bin/on-alert, "25"]}
signing: {keys: {1: {file: /etc/vipd/signing-key}}}
