# Runs one highly available peer as three processes with failover, and PostgreSQL for its journals (docs/guides/cluster.md).
#   POSTGRES_PASSWORD=… HOST_IP=… docker compose -f docker/compose.cluster.yml up --build
#   docker compose -f docker/compose.cluster.yml exec peer-1 hyperspace cluster status
# Every container serves the peer's API, for example: exec peer-2 hyperspace status
# HOST_IP is the address at which buyers reach this machine. Followers sell on its ports 7431 to 7433.
# Akka.NET applications dial its ports 7441 to 7443, with a key from 'hyperspace akka allow' (docs/guides/akka.md).
# Use only letters and digits in the password, because it is embedded in a URL.
# The explicit project name avoids a clash with compose.yml. For a cluster created before this name was set, pass '-p docker'.
name: hyperspace-cluster

x-peer: &peer
  image: hyperspace
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  volumes: [peer:/data]
  depends_on:
    keys: { condition: service_completed_successfully }
    postgres: { condition: service_healthy }

x-settings: &settings
  HYPERSPACE_DATABASE: postgres://hyperspace:${POSTGRES_PASSWORD:?set a database password}@postgres/peer
  HYPERSPACE_CLUSTER: compose
  HYPERSPACE_AKKA_LISTEN: "0.0.0.0:7440"

services:
  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: hyperspace
      POSTGRES_DB: peer
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set a database password}
    healthcheck:
      # While the image creates the database, a temporary server answers on the Unix socket.
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, hyperspace, -d, peer]
      interval: 2s
      retries: 30
    volumes: [postgres:/var/lib/postgresql/data]

  # Each process has its own data directory. This service copies the first process's keys to the other two.
  keys:
    <<: *peer
    # Only this service builds the image. Otherwise Docker's classic builder compiles the source once for each service.
    build: { context: .., dockerfile: docker/Dockerfile }
    restart: "no"
    depends_on: {}
    healthcheck: { disable: true }
    entrypoint: [sh, -ec]
    command:
      - |
        hyperspace identity --data /data/1
        for n in 2 3; do
          test -e /data/$$n/identity.key || hyperspace cluster export - --data /data/1 | hyperspace cluster import - --data /data/$$n
        done

  peer-1:
    <<: *peer
    environment:
      <<: *settings
      HYPERSPACE_DATA: /data/1
      HYPERSPACE_CLUSTER_LISTEN: "peer-1:7423"
      HYPERSPACE_CLUSTER_SALES: "${HOST_IP:-127.0.0.1}:7431"
      HYPERSPACE_AKKA_PUBLIC: "${HOST_IP:-127.0.0.1}:7441"
    ports: ["7421:7421", "7431:7431", "7441:7440"]
  peer-2:
    <<: *peer
    environment:
      <<: *settings
      HYPERSPACE_DATA: /data/2
      HYPERSPACE_CLUSTER_LISTEN: "peer-2:7423"
      HYPERSPACE_CLUSTER_SALES: "${HOST_IP:-127.0.0.1}:7432"
      HYPERSPACE_AKKA_PUBLIC: "${HOST_IP:-127.0.0.1}:7442"
    ports: ["7422:7421", "7432:7432", "7442:7440"]
  peer-3:
    <<: *peer
    environment:
      <<: *settings
      HYPERSPACE_DATA: /data/3
      HYPERSPACE_CLUSTER_LISTEN: "peer-3:7423"
      HYPERSPACE_CLUSTER_SALES: "${HOST_IP:-127.0.0.1}:7433"
      HYPERSPACE_AKKA_PUBLIC: "${HOST_IP:-127.0.0.1}:7443"
    ports: ["7423:7421", "7433:7433", "7443:7440"]

volumes:
  peer:
  postgres:
