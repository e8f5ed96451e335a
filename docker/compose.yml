# Runs three peers that discover each other with multicast DNS:
#   docker compose -f docker/compose.yml up --build
#   docker compose -f docker/compose.yml exec peer-1 hyperspace peers
x-peer: &peer
  image: hyperspace
  build:
    context: ..
    dockerfile: docker/Dockerfile
  command: [start, --mdns]
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  peer-1:
    <<: *peer
    ports: ["7421:7421"]
    volumes: [peer-1:/data]
  peer-2:
    <<: *peer
    volumes: [peer-2:/data]
  peer-3:
    <<: *peer
    volumes: [peer-3:/data]

volumes:
  peer-1:
  peer-2:
  peer-3:
