# vipd as a service of a Docker Swarm, with a cluster file of your own:
#
#   openssl rand -hex 32 | docker secret create vipd-key -
#   docker stack deploy --compose-file stack.yaml vipd
#
# The cluster file is beside this one, as vipd.yaml. It has `nodes: swarm`.

version: "3.8"
services:
  vipd:
    image: vipd
    networks: [hostnet]             # `network_mode: host` has no effect in a stack
    cap_add: [NET_ADMIN]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock", "vipd:/var/lib/vipd"]
    configs: [{source: vipd, target: /etc/vipd/vipd.yaml}]
    secrets: [vipd-key]             # the cluster key
    # Only for VRRP version 2, beside keepalived, add the secret vrrp. In vipd.yaml: `version: 2, password: {credential: vrrp}`.
    # printf 'a password' | docker secret create vrrp -
    deploy:
      mode: global
      placement: {constraints: [node.role == manager]}
      restart_policy: {delay: 1s}
networks:
  hostnet: {external: true, name: host}
volumes:
  vipd:                             # drains and the history outlive the container
configs:
  vipd: {file: vipd.yaml, name: "vipd-${REVISION:-1}"}    # a config cannot change: for a new file, raise REVISION
secrets:
  vipd-key: {external: true}
  # vrrp: {external: true}
