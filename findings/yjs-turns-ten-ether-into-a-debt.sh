#!/usr/bin/env bash
# yjs 13.6.33 (npm) replicates 10 ether, stored as a BigInt in wei, as -8.4 ether. bson 7.4.0 (npm), used by the MongoDB
#   driver, overflows in the same way.
# Expected: A BigInt in a shared map is replicated unchanged, or is rejected if it is out of range.
# Actual: Only the low 64 bits are sent, as a signed integer. The writer's document retains the correct amount, so the
#   replicas never converge.
# Source: writeAny in encoding.js of lib0, the encoder used by Yjs, writes a BigInt with writeBigInt64 and no range
#   check. BSON's int64 is also signed, and serializeBigInt in bson truncates without a check.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts yjs@13.6.33 bson@7.4.0
cat > try.mjs <<'JS'
import { deserialize, serialize } from 'bson';
import { Doc, applyUpdate, encodeStateAsUpdate } from 'yjs';
for (const ether of [9n, 10n, 100n]) {
  const [ann, bob] = [new Doc(), new Doc()];
  const wei = ether * 10n ** 18n;
  ann.getMap('account').set('wei', wei);
  applyUpdate(bob, encodeStateAsUpdate(ann));
  console.log(`Ann: ${ann.getMap('account').get('wei')}, Bob: ${bob.getMap('account').get('wei')}, MongoDB: ${deserialize(serialize({ wei }), { useBigInt64: true }).wei}`);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
Ann: 9000000000000000000, Bob: 9000000000000000000, MongoDB: 9000000000000000000
Ann: 10000000000000000000, Bob: -8446744073709551616, MongoDB: -8446744073709551616
Ann: 100000000000000000000, Bob: 7766279631452241920, MongoDB: 7766279631452241920
SEEN
