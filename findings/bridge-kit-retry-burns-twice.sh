#!/usr/bin/env bash
# @circle-fin/bridge-kit 1.15.1 (npm) sends a second burn when it retries a transfer whose first burn was mined.
# Expected: retry() checks the burn's transaction hash, which the failed step holds, and continues with the attestation.
# Actual: If the node fails while the kit waits for the receipt, the step has the state "error", and retry() sends a new burn.
#   With real USDC, that burn needs a remaining allowance and balance. The contracts here accept every call.
# Source: executePreparedChainRequest and STEP_TRANSITION_RULES in @circle-fin/provider-cctp-v2.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --prefer-offline --no-audit --no-fund --ignore-scripts \
  @circle-fin/bridge-kit@1.15.1 @circle-fin/adapter-viem-v2@1.18.0 viem@2.58.13 @foundry-rs/anvil-linux-amd64@1.7.1
cat > try.mjs <<'JS'
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { ViemAdapter } from '@circle-fin/adapter-viem-v2';
import { Arbitrum, Base, BridgeKit } from '@circle-fin/bridge-kit';
import { createPublicClient, createWalletClient, custom, http, parseTransaction } from 'viem';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
const anvil = spawn('node_modules/@foundry-rs/anvil-linux-amd64/bin/anvil', ['--host', '127.0.0.1', '--port', '0', '--chain-id', '8453']);
process.on('exit', () => anvil.kill());
let host;
for await (const line of createInterface(anvil.stdout)) if ((host = line.match(/^Listening on (.*)/)?.[1])) break;
const local = fetch;
globalThis.fetch = (url, init) => (String(url).includes(host) ? local(url, init) : Promise.reject(new Error('Offline')));
const node = createPublicClient({ transport: http(`http://${host}`), pollingInterval: 50 });
const account = privateKeyToAccount(generatePrivateKey());
await node.request({ method: 'anvil_setBalance', params: [account.address, '0xffffffffffffffff'] });
for (const address of [Base.usdcAddress, Base.kitContracts.bridge]) await node.request({ method: 'anvil_setCode', params: [address, '0x5f195f5260205ff3'] });
let isDown = false;
const burns = [];
const transport = custom({ async request(call) {
  if (isDown && call.method === 'eth_getTransactionReceipt') throw new Error('Quota exhausted');
  const result = await node.request(call);
  if (call.method === 'eth_sendRawTransaction' && parseTransaction(call.params[0]).to === Base.kitContracts.bridge.toLowerCase()) isDown = burns.push(result);
  return result;
} }, { retryCount: 0 });
const adapter = new ViemAdapter(
  { getPublicClient: ({ chain }) => createPublicClient({ chain, transport }), getWalletClient: ({ chain }) => createWalletClient({ account, chain, transport }) },
  { addressContext: 'user-controlled', supportedChains: [Base, Arbitrum] });
const kit = new BridgeKit({ disableErrorReporting: true });
const result = await kit.bridge({ from: { adapter, chain: Base }, to: { adapter, chain: Arbitrum }, amount: '1', config: { maxFee: '0.01' } });
const { name, state, txHash } = result.steps.at(-1);
console.log(name, state, 'has the hash:', txHash === burns[0]);
isDown = false;
await kit.retry(result, { from: adapter, to: adapter });
for (const hash of new Set(burns)) console.log('burn:', (await node.waitForTransactionReceipt({ hash })).status);
process.exit();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
burn error has the hash: true
burn: success
burn: success
SEEN
