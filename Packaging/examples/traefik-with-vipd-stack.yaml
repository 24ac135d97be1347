# Traefik on each manager of a Docker Swarm, with a virtual address in front of it. Set the range and the address, then run:
#
#   openssl rand -hex 32 | docker secret create vipd-key -
#   docker stack deploy --compose-file traefik-with-vipd-stack.yaml web

version: "3.8"
services:
  vipd:
    image: vipd
    # The range must contain only unused addresses on your network. The short interval needs `vipd.connections: keep` below.
    command: ["--labels", "192.168.20.50-192.168.20.99/24", "--interval", "300ms"]
    networks: [hostnet]
    cap_add: [NET_ADMIN]
    secrets: [vipd-key]                                        # the cluster key
    volumes: ["/var/run/docker.sock:/var/run/docker.sock", "vipd:/var/lib/vipd"]
    deploy:
      mode: global
      placement: {constraints: [node.role == manager]}
      restart_policy: {delay: 1s}

  traefik:
    image: traefik:v3.7
    command:
      - --providers.swarm.exposedbydefault=false
      - --providers.swarm.network=proxy
      - --providers.swarm.refreshseconds=2
      - --entrypoints.web.address=:80
      - --entrypoints.websecure.address=:443
      - --entrypoints.websecure.http.tls=true                  # self-signed, until you add certificates
      # After SIGTERM, Traefik keeps accepting requests for 5 s while the address moves.
      - --entrypoints.web.transport.lifecycle.requestacceptgracetimeout=5s
      - --entrypoints.websecure.transport.lifecycle.requestacceptgracetimeout=5s
      # If a backend's host is down, Traefik tries another backend.
      - --serverstransport.forwardingtimeouts.dialtimeout=500ms
      - --ping
    healthcheck:
      # Traefik responds before it has loaded its routes, so the first check is delayed.
      test: [CMD, traefik, healthcheck, --ping]
      interval: 3s
      timeout: 2s                                              # a hung Traefik fails the check within 10 s
      retries: 2
      start_period: 30s
    labels:
      vipd.address: 192.168.20.60                              # with three addresses, each manager holds one
      # Delete this label and vipd's --interval if your network filters source addresses, or connections hang after a move.
      vipd.connections: keep                                   # connections survive a drain, and a stop for 15 s
      vipd.verify: "443"                                       # the standbys test this port as a client would
    stop_grace_period: 20s
    ports:                                                     # with `mode: host`, client source addresses are preserved
      - {target: 80, published: 80, mode: host}
      - {target: 443, published: 443, mode: host}
    networks: [proxy]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    deploy:
      mode: global
      placement: {constraints: [node.role == manager]}

  whoami:
    image: traefik/whoami
    networks: [proxy]
    deploy:
      mode: global
      labels:
        traefik.enable: "true"
        traefik.http.routers.whoami.rule: PathPrefix(`/`)
        traefik.http.routers.whoami.middlewares: retry
        # If a backend has just gone down, Traefik retries the request on another one. It never retries a POST that was sent.
        traefik.http.middlewares.retry.retry.attempts: "8"
        traefik.http.middlewares.retry.retry.status: "502,504"
        traefik.http.services.whoami.loadbalancer.server.port: "80"

networks:
  hostnet: {external: true, name: host}
  proxy: {name: proxy}
secrets:
  vipd-key: {external: true}
volumes:
  vipd:
