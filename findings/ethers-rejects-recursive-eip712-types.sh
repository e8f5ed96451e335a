#!/usr/bin/env bash
# ethers 6.17.0 (npm) rejects EIP-712 documents with a recursive struct type, such as a tree, which viem and MetaMask
#   sign.
# Expected: A message signed with one wallet library can be verified with another.
# Actual: ethers throws "circular type reference" although the data is finite. MetaMask and viem compute the same
#   digest.
# Source: The TypedDataEncoder constructor. EIP-712, "Rationale for encodeData", leaves only cyclical data undefined and
#   states that recursive types can be supported.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts ethers@6.17.0 viem@2.58.13 @metamask/eth-sig-util@8.2.0
cat > try.mjs <<'JS'
import { TypedDataUtils } from '@metamask/eth-sig-util';
import { TypedDataEncoder } from 'ethers';
import { hashTypedData } from 'viem';
const [domain, primaryType] = [{ name: 'x' }, 'Node'];
const types = { Node: [{ name: 'text', type: 'string' }, { name: 'parts', type: 'Node[]' }] };
const message = { text: 'a', parts: [{ text: 'b', parts: [] }] };
const all = { EIP712Domain: [{ name: 'name', type: 'string' }], ...types };
const digest = hashTypedData({ domain, types, primaryType, message });
console.log('MetaMask agrees with viem:', digest === `0x${TypedDataUtils.eip712Hash({ domain, types: all, primaryType, message }, 'V4').toString('hex')}`);
try {
  console.log(TypedDataEncoder.hash(domain, types, message));
} catch (error) {
  console.log('ethers:', error.shortMessage);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
MetaMask agrees with viem: true
ethers: circular type reference to "Node"
SEEN
