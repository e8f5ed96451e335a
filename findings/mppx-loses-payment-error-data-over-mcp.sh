#!/usr/bin/env bash
# When mppx 0.17.4 (npm) rejects a payment in an @modelcontextprotocol/sdk 1.32.3 (npm) tool, the buyer receives neither
#   a payment error nor a new challenge.
# Expected: A challenge thrown as in the Transport.mcpSdk() example always reaches the client as a JSON-RPC error.
# Actual: The initial payment request (-32042) arrives as a JSON-RPC error. The rejection (-32043) arrives as the text
#   of a failed tool call, without its data.
# Source: McpServer in server/mcp.js converts every error to a tool result except UrlElicitationRequired, whose code is
#   also -32042.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts mppx@0.17.4 @modelcontextprotocol/sdk@1.32.3 viem@2.58.13 zod@4.6.7
cat > try.mjs <<'JS'
import { randomUUID } from 'node:crypto';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { InMemoryTransport } from '@modelcontextprotocol/sdk/inMemory.js';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { Errors, Method, z } from 'mppx';
import { Mppx, Transport } from 'mppx/server';
const tab = Method.from({ name: 'tab', intent: 'charge', schema: { request: z.object({ amount: z.string() }), credential: { payload: z.object({}) } } });
const verify = async () => { throw new Errors.VerificationFailedError({ reason: 'the account is empty' }); };
const seller = Mppx.create({ realm: 'shop.example', secretKey: randomUUID(), transport: Transport.mcpSdk(), methods: [Method.toServer(tab, { verify })] });
const tell = got => got.code ? `error ${got.code}, ${got.data.challenges.length} challenge` : JSON.stringify(got);
const shop = new McpServer({ name: 'shop', version: '1' });
shop.registerTool('weather', {}, async extra => {
  const { challenge } = await seller.charge({ amount: '5' })(extra);
  console.log('thrown:', tell(challenge));
  throw challenge;
});
const client = new Client({ name: 'buyer', version: '1' }), [near, far] = InMemoryTransport.createLinkedPair();
await shop.connect(far);
await client.connect(near);
const call = _meta => client.callTool({ name: 'weather', _meta }).catch(error => error);
const offer = await call();
console.log('arrived:', tell(offer));
console.log('arrived:', tell(await call({ 'org.paymentauth/credential': { challenge: offer.data.challenges[0], payload: {} } })));
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
thrown: error -32042, 1 challenge
arrived: error -32042, 1 challenge
thrown: error -32043, 1 challenge
arrived: {"content":[{"type":"text","text":"MCP error -32043: Payment verification failed: the account is empty."}],"isError":true}
SEEN
