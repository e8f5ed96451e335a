#!/usr/bin/env bash
# @x402/express 2.27.0 (npm) charges the buyer when a route fails with writeHead(503), but not when it fails with
#   status(503).
# Expected: The middleware never settles a payment for a response with status 400 or above, however the status was set.
# Actual: The buyer receives 503 in both cases. After writeHead(), the middleware asks the facilitator (a stub here) to
#   settle the full price.
# Source: paymentMiddlewareFromHTTPServer in dist/esm/index.mjs defers writeHead() until after settlement and checks
#   res.statusCode, which is still 200.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @x402/{core,evm,express}@2.27.0 @x402/fetch@2.29.0 express@5.3.0 viem@2.58.13
cat > try.mjs <<'JS'
import { once } from 'node:events';
import { ExactEvmScheme as Buyer } from '@x402/evm/exact/client';
import { ExactEvmScheme as Seller } from '@x402/evm/exact/server';
import { paymentMiddleware, x402ResourceServer } from '@x402/express';
import { wrapFetchWithPayment, x402Client } from '@x402/fetch';
import express from 'express';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
const network = 'eip155:84532';
let settled;
const facilitator = {
  getSupported: async () => ({ kinds: [{ x402Version: 2, scheme: 'exact', network }], extensions: [], signers: {} }),
  verify: async () => ({ isValid: true }),
  settle: async (_, { amount }) => { settled = amount; return { success: true, network, transaction: `0x${'ab'.repeat(32)}` }; },
};
const accepts = { scheme: 'exact', network, price: '$0.01', payTo: `0x${'11'.repeat(20)}` };
const server = express()
  .use(paymentMiddleware({ 'GET /*': { accepts } }, new x402ResourceServer(facilitator).register(network, new Seller())))
  .get('/status', (_, response) => response.status(503).end())
  .get('/writeHead', (_, response) => response.writeHead(503).end())
  .listen(0, '127.0.0.1');
await once(server, 'listening');
const buy = wrapFetchWithPayment(fetch, new x402Client().register(network, new Buyer(privateKeyToAccount(generatePrivateKey()))));
for (const way of ['status', 'writeHead']) {
  settled = 0;
  const { status } = await buy(`http://127.0.0.1:${server.address().port}/${way}`);
  console.log(`${way}: HTTP ${status}, ${settled} units settled`);
}
server.close();
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
status: HTTP 503, 0 units settled
writeHead: HTTP 503, 10000 units settled
SEEN
