# One peer that survives its process: three that share its work and stand by for each other, and PostgreSQL for its journals (docs/cluster.md).
#   POSTGRES_PASSWORD=… docker compose -f docker/compose.cluster.yml up --build
#   docker compose -f docker/compose.cluster.yml exec peer-1 hyperspace cluster status
# The peer's API is in each container: exec peer-2 hyperspace status.
# Letters and digits only, since the password is part of an address.
# The folder would name it, as it does the three peers of compose.yml. A cluster from before it had this name is found with '-p docker'.
name: hyperspace-cluster

x-peer: &peer
  image: hyperspace
  build:
    context: ..
    dockerfile: docker/Dockerfile
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  volumes: [peer:/data]
  depends_on:
    keys: { condition: service_completed_successfully }
    postgres: { condition: service_healthy }

x-settings: &settings
  HYPERSPACE_DATABASE: postgres://hyperspace:${POSTGRES_PASSWORD:?choose one}@postgres/peer
  HYPERSPACE_CLUSTER: compose

services:
  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: hyperspace
      POSTGRES_DB: peer
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?choose one}
    healthcheck:
      test: [CMD, pg_isready, -U, hyperspace, -d, peer]
      interval: 2s
      retries: 30
    volumes: [postgres:/var/lib/postgresql/data]

  # Each process has a data directory, and all have the first one's keys.
  keys:
    <<: *peer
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
    environment: { <<: *settings, HYPERSPACE_DATA: /data/1, HYPERSPACE_CLUSTER_LISTEN: "peer-1:7423" }
    ports: ["7421:7421"]
  peer-2:
    <<: *peer
    environment: { <<: *settings, HYPERSPACE_DATA: /data/2, HYPERSPACE_CLUSTER_LISTEN: "peer-2:7423" }
    ports: ["7422:7421"]
  peer-3:
    <<: *peer
    environment: { <<: *settings, HYPERSPACE_DATA: /data/3, HYPERSPACE_CLUSTER_LISTEN: "peer-3:7423" }
    ports: ["7423:7421"]

volumes:
  peer:
  postgres:
