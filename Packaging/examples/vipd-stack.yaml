# vipd as a Docker Swarm service, with your own cluster file:
#
#   openssl rand -hex 32 | docker secret create vipd-key -
#   docker stack deploy --resolve-image never --compose-file vipd-stack.yaml vipd
#
# Save the cluster file as vipd.yaml in the same directory. swarm.yaml is an example.

version: "3.8"
services:
  vipd:
    image: vipd
    networks: [hostnet]             # `network_mode: host` has no effect in a stack
    cap_add: [NET_ADMIN]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock", "vipd:/var/lib/vipd"]
    configs: [{source: vipd, target: /etc/vipd/vipd.yaml}]
    secrets: [vipd-key]             # the cluster key
    # Add the secret vrrp only for VRRP version 2 with keepalived peers. In vipd.yaml: `version: 2, password: {credential: vrrp}`.
    # printf 'a password' | docker secret create vrrp -
    deploy:
      mode: global
      placement: {constraints: [node.role == manager]}
      restart_policy: {delay: 1s}
networks:
  hostnet: {external: true, name: host}
volumes:
  vipd:                             # persists the drain state and the history
configs:
  vipd: {file: vipd.yaml, name: "vipd-${REVISION:-1}"}    # configs are immutable: increase REVISION after each edit
secrets:
  vipd-key: {external: true}
  # vrrp: {external: true}
