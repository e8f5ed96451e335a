#!/usr/bin/env bash
# fetch() in @libp2p/http-fetch 4.0.4 (npm) drops the query string and sends every string body as text/plain, overriding
#   the caller's content type.
# Expected: fetch() over libp2p sends the same request as the standard fetch() over TCP.
# Actual: /search?q=agents arrives as /search. A JSON body with content-type: application/json arrives as text/plain, so
#   a typical server does not parse it.
# Source: dist/src/send-request.js writes url.pathname without url.search, and dist/src/body/string.js overwrites the
#   content type. The Fetch Standard adds a Content-Type only if none is set.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @libp2p/http-fetch@4.0.4 libp2p@3.3.11 @libp2p/tcp@11.0.28 @libp2p/noise@17.0.3 @libp2p/yamux@8.0.3
cat > older-node.mjs <<'JS'
Promise.withResolvers ??= () => { const made = {}; made.promise = new Promise((resolve, reject) => Object.assign(made, { resolve, reject })); return made; };
JS
cat > try.mjs <<'JS'
import './older-node.mjs';
import { createServer } from 'node:http';
import { fetch as fetchOverLibp2p } from '@libp2p/http-fetch';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
const target = 'http://peer.example/search?q=agents';
const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"page":2}' };

const web = createServer((request, response) => {
  console.log('fetch:', request.method, request.url, request.headers['content-type']);
  response.end();
});
await new Promise((resolve) => web.listen(0, '127.0.0.1', resolve));
await fetch(target.replace('peer.example', `127.0.0.1:${web.address().port}`), init);
web.close();
web.closeAllConnections();

const peer = () => createLibp2p({ addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] }, transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()] });
const [server, client] = [await peer(), await peer()];
await server.handle('/http/1.1', (stream) => {
  let request = '';
  stream.addEventListener('message', ({ data }) => {
    request += Buffer.from(data.subarray());
    if (!request.endsWith(init.body)) return;
    const [method, path] = request.split(' ');
    console.log('@libp2p/http-fetch:', method, path, /^content-type: (.*)\r$/im.exec(request)[1]);
    stream.send(Buffer.from('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n'));
  });
});
await fetchOverLibp2p(await client.dialProtocol(server.getMultiaddrs()[0], '/http/1.1'), target, init);
await Promise.all([server.stop(), client.stop()]);
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
fetch: POST /search?q=agents application/json
@libp2p/http-fetch: POST /search text/plain; charset="UTF-8"
SEEN
