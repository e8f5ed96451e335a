#!/usr/bin/env bash
# pycrdt 0.12.50 (Python, conda-forge) returns 7.0 for the integer 7 stored in a shared map, both locally and on other
#   replicas.
# Expected: Integers remain integers, as in JSON and in yjs 13.6.33 (npm), which reads the same document.
# Actual: Integers below 2^53 are returned as floats, so the key "order-7" becomes "order-7.0" and the value cannot
#   index a list. Larger integers are returned as int.
# Source: The underlying yrs library has one type for JavaScript numbers (Any::Number, a double) and one for BigInt. The
#   documentation of pycrdt's Map does not mention this.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'Skipped: this needs micromamba.'; exit 0; }
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 pycrdt=0.12.50 > install.log || { cat install.log; exit 1; }
npm install --silent --no-audit --no-fund --ignore-scripts yjs@13.6.33
cat > try.py <<'PY'
from pycrdt import Doc, Map

document = Doc()
order = document.get("order", type=Map)
for number in [7, 2**53]:
    order["id"] = number
    print(f"Python wrote {number}, reads order-{order['id']}")
order["id"] = 7
open("update", "wb").write(document.get_update())
PY
cat > try.mjs <<'JS'
import { readFileSync } from 'node:fs';
import { Doc, applyUpdate } from 'yjs';
const document = new Doc();
applyUpdate(document, readFileSync('update'));
console.log(`JavaScript reads order-${document.getMap('order').get('id')}`);
JS
diff - <(python/bin/python try.py; node try.mjs) <<'SEEN' && echo 'Seen again.'
Python wrote 7, reads order-7.0
Python wrote 9007199254740992, reads order-9007199254740992
JavaScript reads order-7
SEEN
