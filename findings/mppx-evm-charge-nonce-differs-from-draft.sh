#!/usr/bin/env bash
# mppx 0.17.4 (npm) derives the nonce of an evm charge from JSON instead of the two packed strings that the draft
#   specifies.
# Expected: An implementation of draft-evm-charge-01, with nonce = keccak256(abi.encodePacked(id, realm)), interoperates
#   with mppx servers and clients.
# Actual: mppx hashes JSON.stringify([id, realm]). Its servers reject the draft's nonce, and a server that follows the
#   draft rejects the mppx nonce.
# Source: "Payment" HTTP authentication, method evm, intent charge (paymentauth.org, draft-evm-charge-01); challengeHash
#   in dist/evm/Types.js.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts mppx@0.17.4 viem@2.58.13
cat > try.mjs <<'JS'
import { challengeHash } from 'mppx/evm';
import { encodePacked, keccak256, stringToHex } from 'viem';
const [id, realm] = ['kM9xPqWvT2nJrHsY4aDfEb', 'api.example.com'];
const made = challengeHash({ id, realm });
console.log('as the draft says:', made === keccak256(encodePacked(['string', 'string'], [id, realm])));
console.log('as JSON:', made === keccak256(stringToHex(JSON.stringify([id, realm]))));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
as the draft says: false
as JSON: true
SEEN
