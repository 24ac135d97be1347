# Pi-hole on two Docker hosts, with one virtual address. Both hosts get this file, the cluster file dns-pair.yaml as
# config/vipd.yaml, and the same key:
#
#   (umask 077; openssl rand -hex 32 >vipd-key)

services:
  vipd:
    image: vipd
    pull_policy: never                               # the image is local, so `docker compose pull` must skip it
    network_mode: host
    pid: host                                        # lets vipd see whether dockerd and the containers are running
    cap_add: [NET_ADMIN]
    secrets: [vipd-key]
    volumes:
      - ./config:/etc/vipd:ro                        # a directory, so that vipd sees a file that an editor has replaced
      - /var/run/docker.sock:/var/run/docker.sock
      - vipd:/var/lib/vipd
    restart: always                                  # unless-stopped can leave it stopped after dockerd was killed

  dns:
    image: pihole/pihole
    container_name: pihole                           # the cluster file checks the container with this name
    ports: ["53:53/udp", "53:53/tcp", "80:80"]
    environment: {FTLCONF_dns_listeningMode: all}    # Pi-hole needs this on Docker's bridge
    healthcheck: {interval: 2s, timeout: 2s, retries: 2, start_period: 60s}    # the image's check, with short timers
    volumes: ["pihole:/etc/pihole"]
    restart: always

secrets:
  vipd-key: {file: ./vipd-key}
volumes:
  vipd:
  pihole:
