#!/usr/bin/env bash
# kubo 0.40.1 admits at most three IPv6 peers with an unknown ASN to its WAN routing table, even if all are in different /32 networks.
# Expected: The diversity filter groups IPv4 peers by /16 and IPv6 peers by ASN. Its source says that a peer with an unknown ASN
#   is grouped by its /32 prefix.
# Actual: All such peers form one group. An IPv6 test network, or a range allocated after the embedded ASN table was built,
#   gets three entries in total.
# Source: ipGroupKey in go-libp2p-kbucket, peerdiversity/filter.go, formats the /32 mask itself instead of the masked address.
# Needs root, iproute2 and micromamba. All traffic stays in new network namespaces.
set -euo pipefail
if [ "${1:-}" != inside ]; then
  command -v micromamba >/dev/null && unshare --net true 2>/dev/null || { echo 'Skipped: needs root and micromamba.'; exit 0; }
  work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
  micromamba create -q -y -p "$work/kubo" -c conda-forge kubo=0.40.1 >/dev/null
  table() { PATH=$work/kubo/bin:$PATH unshare --net --pid --fork --kill-child bash "$0" inside "$work/$1" "$@"; }
  diff - <(table ip4 11.N.0.2; table ip6 2d00:N::2) <<'SEEN' && echo 'Seen again.'
ip4: 5 peers connected, 5 in the routing table
ip6: 5 peers connected, 2 or 3 in the routing table
SEEN
  exit
fi
folder=$2 family=$3 pattern=$4
export IPFS_TELEMETRY=off
node() { IPFS_PATH=$folder/$1 ipfs "${@:2}"; }
ip link set lo up; mkdir "$folder"
for n in 1 2 3 4 5 6; do
  ip addr add "${pattern/N/$n}" dev lo
  node $n init --empty-repo --profile autoconf-off >/dev/null
  node $n config --json Addresses "{\"Swarm\":[\"/$family/${pattern/N/$n}/tcp/4001\"],\"API\":\"/ip4/127.0.0.1/tcp/500$n\"}"
  node $n config Routing.Type dhtserver
  node $n config --json Discovery.MDNS.Enabled false
  node $n daemon >"$folder/$n.log" 2>&1 &
done
for n in 1 2 3 4 5 6; do timeout 90 sh -c "until grep -q 'Daemon is ready' '$folder/$n.log'; do sleep 0.5; done"; done
for n in 2 3 4 5 6; do node 1 swarm connect "/$family/${pattern/N/$n}/tcp/4001/p2p/$(node $n id -f '<id>')" >/dev/null; done
sleep 10
echo "$family: $(node 1 swarm peers | grep -o '12D3.*' | sort -u | wc -l) peers connected, $(node 1 stats dht wan | grep -c 12D3 | sed 's/^[23]$/2 or 3/') in the routing table"
