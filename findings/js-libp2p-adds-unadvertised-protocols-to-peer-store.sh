#!/usr/bin/env bash
# js-libp2p 3.3.11 (npm) records a peer as supporting a protocol that the peer has used only as a client.
# Expected: The peer store lists the protocols that a peer advertises through Identify, so a DHT client never appears to
#   be a DHT server.
# Actual: Every inbound stream adds its protocol to the remote peer's list, although Identify did not advertise it.
#   Dialing the peer with that protocol then fails.
# Source: dist/src/connection.js in libp2p merges the negotiated protocol of an inbound stream into the peer store.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts libp2p@3.3.11 @libp2p/tcp@11.0.28 @libp2p/identify@4.1.14 @libp2p/noise@17.0.3 @libp2p/yamux@8.0.3
cat > older-node.mjs <<'JS'
Promise.withResolvers ??= () => { const made = {}; made.promise = new Promise((resolve, reject) => Object.assign(made, { resolve, reject })); return made; };
JS
cat > try.mjs <<'JS'
import './older-node.mjs';
import { createLibp2p } from 'libp2p';
import { identify } from '@libp2p/identify';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
const peer = () => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] }, transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()], services: { identify: identify() },
});
const [server, client] = [await peer(), await peer()];
await server.handle('/questions/1', (stream) => stream.close());
const identified = new Promise((resolve) => server.addEventListener('peer:identify', resolve, { once: true }));
await client.dial(server.getMultiaddrs()[0]);
await identified;
const listed = async () => (await server.peerStore.get(client.peerId)).protocols.includes('/questions/1');
console.log('the client has said who it is; listed:', await listed());
await client.dialProtocol(server.peerId, '/questions/1');
while (!(await listed())) await new Promise(setImmediate);
console.log('the client has asked once; listed:', await listed());
await server.dialProtocol(client.peerId, '/questions/1').catch((e) => console.log('asked back:', e.name));
await Promise.all([server.stop(), client.stop()]);
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
the client has said who it is; listed: false
the client has asked once; listed: true
asked back: UnsupportedProtocolError
SEEN
