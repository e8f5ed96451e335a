#!/usr/bin/env bash
# With batch-settlement in @x402/evm 2.29.0 (npm), a payer without gas can deposit, but cannot recover the deposit without the seller.
# Expected: The facilitator, which pays the gas for a deposit, also relays the timed withdrawal that protects a payer from a vanished seller.
# Actual: Neither the facilitator nor the client ever calls initiateWithdraw or finalizeWithdraw. The only exit is a refund, which
#   needs the signature of the seller's receiver authorizer. The payer must obtain gas and send both transactions with other software.
# Source: settle() in the facilitator's BatchSettlementEvmScheme handles deposit, claim, refund and settle. In the specification
#   (scheme_batch_settlement_evm.md, "Refund and withdrawal"), the payer or its authorizer calls both withdrawal functions directly.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @x402/evm@2.29.0 @x402/core@2.29.0 viem@2.57.20
cat > try.mjs <<'JS'
import { readdirSync, readFileSync } from 'node:fs';
import { BatchSettlementEvmScheme as Client } from '@x402/evm/batch-settlement/client';
import { BatchSettlementEvmScheme as Facilitator } from '@x402/evm/batch-settlement/facilitator';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
const root = 'node_modules/@x402/evm/dist/esm/';
const code = readdirSync(root, { recursive: true }).filter(f => f.endsWith('.mjs')).map(f => readFileSync(root + f, 'utf8')).join('\n');
for (const name of ['deposit', 'claimWithSignature', 'settle', 'refundWithSignature', 'initiateWithdraw', 'finalizeWithdraw']) {
  console.log(`${name}: ${code.includes(`name: "${name}"`) ? 'in' : 'not in'} the ABI, ${code.includes(`functionName: "${name}"`) ? 'called' : 'never called'}`);
}
const [payer, seller, token] = [0, 1, 2].map(() => privateKeyToAccount(generatePrivateKey()));
const extra = { receiverAuthorizer: seller.address, withdrawDelay: 900, name: 'USD Coin', version: '2' };
const accepted = { scheme: 'batch-settlement', network: 'eip155:8453', amount: '1000', asset: token.address, payTo: seller.address, maxTimeoutSeconds: 60, extra };
const { channelConfig, voucher } = (await new Client(payer).createPaymentPayload(2, accepted)).payload;
// The facilitator's view of the chain: a channel that holds 5000 unclaimed units.
const word = n => n.toString(16).padStart(64, '0');
const readContract = async () => [word(5000) + word(0), word(0) + word(0), word(0)].map(data => ({ success: true, returnData: '0x' + data }));
const payload = { type: 'refund', channelConfig, voucher, amount: '5000', refundNonce: '0', claims: [] };
const result = await new Facilitator({ readContract, getAddresses: () => [] }).settle({ x402Version: 2, accepted, payload }, accepted);
console.log(`refund without the seller: ${result.errorReason}`);
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
deposit: in the ABI, called
claimWithSignature: in the ABI, called
settle: in the ABI, called
refundWithSignature: in the ABI, called
initiateWithdraw: in the ABI, never called
finalizeWithdraw: in the ABI, never called
refund without the seller: invalid_batch_settlement_evm_authorizer_not_configured
SEEN
