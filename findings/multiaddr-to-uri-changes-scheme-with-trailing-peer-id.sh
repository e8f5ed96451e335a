#!/usr/bin/env bash
# @multiformats/multiaddr-to-uri 12.0.0 (npm) converts a TCP address to http://…, but to tcp://… if a peer id follows
#   it.
# Expected: The /p2p/… component identifies the peer and does not affect the transport.
# Actual: An address that ends in /tcp/PORT is assumed to be HTTP. The same address with a trailing peer id is not.
# Source: multiaddrToUri considers only the last component (interpreters `tcp` and `p2p` in dist/src/index.js).
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @multiformats/multiaddr@13.0.3 @multiformats/multiaddr-to-uri@12.0.0
cat > try.mjs <<'JS'
import { multiaddr } from '@multiformats/multiaddr';
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri';
const address = '/ip4/192.0.2.1/tcp/7421';
for (const text of [address, `${address}/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN`]) console.log(multiaddrToUri(multiaddr(text)));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
http://192.0.2.1:7421
tcp://192.0.2.1:7421
SEEN
