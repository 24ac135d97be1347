# Traefik on each manager of a Docker Swarm, and a sample application. It belongs to the cluster file swarm.yaml, which
# expects the stack to be named `web`:
#
#   docker stack deploy --compose-file traefik-stack.yaml web

version: "3.8"
services:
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
      - --ping.entrypoint=web
    healthcheck:
      # Traefik responds before it has loaded its routes, so the first check is delayed.
      test: [CMD, traefik, healthcheck, --ping.entrypoint=web, "--entrypoints.web.address=:80"]
      interval: 3s
      # With a strict check, Swarm kills Traefiks that are only overloaded. vipd's own check of /ping detects a hang.
      timeout: 20s
      retries: 5
      start_period: 30s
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
  proxy: {name: proxy}
