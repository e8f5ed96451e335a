#!/usr/bin/env bash
# kubo 0.40.1 (conda-forge) drops a provider's addresses 15 minutes after the provider disconnects, and then returns the
#   provider record without an address.
# Expected: A DHT server returns the addresses of an ADD_PROVIDER message for 24 hours.
# Actual: The server stores them in the address book that Identify also uses. When the connection closes, Identify
#   shortens the lifetime of these addresses to 15 minutes. A DHT client that is not in any routing table is then
#   unreachable, unless it announces itself again or stays connected.
# Source: DefaultProviderAddrTTL in amino/defaults.go of libp2p/go-libp2p-kad-dht; RecentlyConnectedAddrTTL in
#   core/peerstore of libp2p/go-libp2p.
# Needs root and takes 17 minutes. The nodes run in a network namespace without a route out.
set -euo pipefail
if [ -z "${FINDING_DIR:-}" ]; then
  FINDING_DIR=$(mktemp -d); export FINDING_DIR; trap 'rm -rf "$FINDING_DIR"' EXIT
  micromamba create -q -y -p "$FINDING_DIR/env" -c conda-forge kubo=0.40.1 > /dev/null
  PATH="$FINDING_DIR/env/bin:$PATH" unshare --net --pid --fork --kill-child bash "$0"
  exit
fi
cd "$FINDING_DIR"; export IPFS_TELEMETRY=off
ip link set lo up
on() { IPFS_PATH="$PWD/$1" ipfs "${@:2}"; }
start() {
  ip addr add "$2/32" dev lo
  on "$1" init --profile test > /dev/null
  on "$1" config --json Addresses.Swarm "[\"/ip4/$2/tcp/4001\"]"
  on "$1" config --json AutoConf.Enabled false
  on "$1" config --json DNS.Resolvers '{}'
  on "$1" config --json Ipns.DelegatedPublishers '[]'
  on "$1" config --json Routing "{\"Type\":\"$3\",\"DelegatedRouters\":[]}"
  on "$1" config Internal.Libp2pForceReachability public
  on "$1" daemon > "$1.log" 2>&1 &
  until grep -q 'Daemon is ready' "$1.log"; do kill -0 $!; sleep 1; done
}
start server 11.1.0.2 dhtserver
start provider 11.2.0.2 dhtclient
on provider swarm connect "/ip4/11.1.0.2/tcp/4001/p2p/$(on server id -f '<id>')" > /dev/null
cid=$(echo hello | on provider add -Q)
addresses() {
  curl -sX POST "http://127.0.0.1:$(cut -d/ -f5 server/api)/api/v0/routing/findprovs?arg=$cid" | grep '"Type":4' | grep -o '"Addrs":[^]]*]'
}
until addresses > /dev/null; do on provider routing provide "$cid" || true; sleep 2; done
on provider shutdown
diff - <(sleep 60; echo "after 1 minute: $(addresses)"; sleep 900; echo "after 16 minutes: $(addresses)") <<'SEEN' && echo 'Seen again.'
after 1 minute: "Addrs":["/ip4/11.2.0.2/tcp/4001"]
after 16 minutes: "Addrs":[]
SEEN
