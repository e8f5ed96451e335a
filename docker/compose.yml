# Runs three peers that discover each other with multicast DNS, without joining the public network:
#   docker compose -f docker/compose.yml up --build
#   docker compose -f docker/compose.yml exec peer-1 hyperspace peers
# The peers are strangers to each other. To share runs, lessons and notes, put them into a circle:
#   docker compose -f docker/compose.yml exec peer-1 hyperspace circle create team
#   TICKET=$(docker compose -f docker/compose.yml exec -T peer-1 hyperspace circle invite team --reusable)
#   docker compose -f docker/compose.yml exec peer-2 hyperspace circle join "$TICKET"
#   docker compose -f docker/compose.yml exec peer-3 hyperspace circle join "$TICKET"
# To serve agents on other machines, use compose.production.yml.
x-peer: &peer
  image: hyperspace
  pull_policy: never
  command: [start, --mdns, --network, "off"]
  restart: unless-stopped
  stop_grace_period: 90s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  peer-1:
    <<: *peer
    # Only this service builds the image. Otherwise Docker's classic builder compiles the source once for each service.
    build: { context: .., dockerfile: docker/Dockerfile }
    hostname: peer-1
    ports: ["7421:7421"]
    volumes: [peer-1:/data]
  peer-2:
    <<: *peer
    hostname: peer-2
    volumes: [peer-2:/data]
  peer-3:
    <<: *peer
    hostname: peer-3
    volumes: [peer-3:/data]

volumes:
  peer-1:
  peer-2:
  peer-3:
