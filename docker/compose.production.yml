# Runs one peer for agents on other machines, behind Caddy, which obtains the certificate (docs/guides/production.md).
#   export PEER_HOST=peer.example COMPOSE_FILE=docker/compose.production.yml
#   docker compose up --build --detach
#   docker compose exec peer hyperspace circle create production
#   docker compose exec peer hyperspace token create shop --scope remote --task-type support
# The agents then need HYPERSPACE_URL=https://peer.example and HYPERSPACE_TOKEN.
# For a service that delegates or serves tasks, create the token with '--scope provider --remote' (docs/guides/dotnet.md).
name: hyperspace-production

services:
  peer:
    image: hyperspace
    build:
      context: ..
      dockerfile: docker/Dockerfile
    command: [start, --network, circles]
    # Port 7425 speaks plain HTTP, so do not publish it.
    environment: { HYPERSPACE_REMOTE_LISTEN: "0.0.0.0:7425", HYPERSPACE_BEHIND_PROXY: "true" }
    ports: ["7421:7421"]
    restart: unless-stopped
    stop_grace_period: 90s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes: [peer:/data]

  proxy:
    image: caddy:2
    command: [caddy, reverse-proxy, --from, "${PEER_HOST:?set the public host name}", --to, "peer:7425"]
    ports: ["80:80", "443:443"]
    restart: unless-stopped
    volumes: [caddy:/data]

volumes:
  peer:
  caddy:
