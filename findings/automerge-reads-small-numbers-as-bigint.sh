#!/usr/bin/env bash
# @automerge/automerge 3.5.0 (npm) returns every Uint, even 5, as a BigInt, and does the same for
#   Number.MAX_SAFE_INTEGER.
# Expected: As with Int, a value that fits in a JavaScript number is returned as a number. Only larger integers need
#   BigInt.
# Actual: No Uint is returned as a number. Unsigned integers written by other peers, such as Rust's u64, therefore break
#   JSON.stringify and arithmetic such as "+ 1".
# Source: In rust/automerge-wasm/src/interop.rs, SAFE_UINT ends at MIN_SAFE_INTEGER as u64, which is 0, and SAFE_INT
#   excludes MAX_SAFE_INTEGER. The project's own test passes because assert.deepEqual treats 1n as equal to 1.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @automerge/automerge@3.5.0
cat > try.mjs <<'JS'
import { change, init, Int, Uint } from '@automerge/automerge';
const values = { 'new Int(5)': new Int(5), 'new Uint(5)': new Uint(5), 'MAX_SAFE_INTEGER - 1': Number.MAX_SAFE_INTEGER - 1, MAX_SAFE_INTEGER: Number.MAX_SAFE_INTEGER };
for (const [name, value] of Object.entries(values)) {
  const document = change(init(), (draft) => { draft.count = value; });
  let json;
  try { json = JSON.stringify(document); } catch (error) { json = error.message; }
  console.log(`${name}: ${typeof document.count}, ${json}`);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
new Int(5): number, {"count":5}
new Uint(5): bigint, Do not know how to serialize a BigInt
MAX_SAFE_INTEGER - 1: number, {"count":9007199254740990}
MAX_SAFE_INTEGER: bigint, Do not know how to serialize a BigInt
SEEN
