#!/usr/bin/env bash
# The Express middleware in mppx 0.17.4 (npm) charges for text and file responses but sends no receipt.
# Expected: Every paid response has a Payment-Receipt header, as the doc comment on payment() states without conditions.
# Actual: send() with an object sets the header; send() with a string and download() do not. All three requests are
#   charged, here through a test payment method.
# Source: payment() in dist/middlewares/express.js adds the receipt in its res.json override, which other responses do
#   not call.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts mppx@0.17.4 express@5.3.0 viem@2.58.13
cat > try.mjs <<'JS'
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import express from 'express';
import { Credential, Method, z } from 'mppx';
import { Mppx as Buyer } from 'mppx/client';
import { Mppx as Seller } from 'mppx/express';
const tab = Method.from({ name: 'tab', intent: 'charge', schema: { request: z.object({ amount: z.string() }), credential: { payload: z.object({}) } } });
let paid;
const verify = async ({ request }) => { paid = request.amount; return { method: 'tab', status: 'success', reference: '1', timestamp: new Date().toISOString() }; };
const charge = Seller.create({ realm: 'shop.example', secretKey: randomUUID(), methods: [Method.toServer(tab, { verify })] }).charge({ amount: '5' });
const server = express()
  .get('/object', charge, (_, response) => response.send({ weather: 'sunny' }))
  .get('/text', charge, (_, response) => response.send('sunny'))
  .get('/file', charge, (_, response) => response.download('package.json', { root: '.' }))
  .listen(0, '127.0.0.1');
await once(server, 'listening');
const createCredential = async ({ challenge }) => Credential.serialize({ challenge, payload: {} });
const buyer = Buyer.create({ polyfill: false, methods: [Method.toClient(tab, { createCredential })] });
for (const ware of ['object', 'text', 'file']) {
  paid = 0;
  const { status, headers } = await buyer.fetch(`http://127.0.0.1:${server.address().port}/${ware}`);
  console.log(`${ware}: HTTP ${status}, paid ${paid}, ${headers.has('Payment-Receipt') ? 'a' : 'no'} receipt`);
}
server.close();
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
object: HTTP 200, paid 5, a receipt
text: HTTP 200, paid 5, no receipt
file: HTTP 200, paid 5, no receipt
SEEN
