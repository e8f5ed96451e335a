#!/usr/bin/env bash
# web3-eth-abi 4.4.1 (npm) computes a different EIP-712 digest from viem 2.58.13 and ethers 6.17.0 when a string is an
#   address or a hex number such as 0x1234.
# Expected: A member is hashed according to its declared type, regardless of its value.
# Actual: The three libraries agree unless the string is 0x followed by hex digits. In that case only web3 differs from
#   viem, and no error is raised.
# Source: EIP-712, "Definition of encodeData", hashes the contents of a string. encodeValue in eip_712.js passes the
#   string to keccak256 in web3-utils, which decodes anything that looks like hex.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts web3-eth-abi@4.4.1 viem@2.58.13 ethers@6.17.0
cat > try.mjs <<'JS'
import { hashTypedData } from 'viem';
import { TypedDataEncoder } from 'ethers';
import { getEncodedEip712Data } from 'web3-eth-abi';
const domain = { name: 'Shop' }, Order = [{ name: 'reference', type: 'string' }];
for (const reference of ['order 1234', '1234', '0x1234', `0x${'11'.repeat(20)}`]) {
  const document = { domain, types: { EIP712Domain: [{ name: 'name', type: 'string' }], Order }, primaryType: 'Order', message: { reference } };
  const like = digest => digest === hashTypedData(document) ? 'agrees' : 'differs';
  console.log(`${reference}: ethers ${like(TypedDataEncoder.hash(domain, { Order }, document.message))}, web3 ${like(getEncodedEip712Data(document, true))}`);
}
JS
diff - <(timeout 60 node try.mjs) <<'SEEN' && echo 'Seen again.'
order 1234: ethers agrees, web3 agrees
1234: ethers agrees, web3 agrees
0x1234: ethers agrees, web3 differs
0x1111111111111111111111111111111111111111: ethers agrees, web3 differs
SEEN
