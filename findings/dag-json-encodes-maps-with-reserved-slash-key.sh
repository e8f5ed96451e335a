#!/usr/bin/env bash
# @ipld/dag-json 11.0.1 (npm) encodes a map whose only key is "/", then decodes it as bytes or fails to decode it.
# Expected: The encoder rejects values that the format cannot represent. The key "/" is common in tables of HTTP routes
#   or directories.
# Actual: encode() accepts both maps. The problem appears only when the block is decoded.
# Source: DAG-JSON specification, "Reserved namespace": such maps cannot be encoded. encode() does not check for them.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @ipld/dag-json@11.0.1
cat > try.mjs <<'JS'
import { decode, encode } from '@ipld/dag-json';
for (const routes of [{ '/about': 'page' }, { '/': { bytes: 'AAAA' } }, { '/': 'page' }]) {
  const block = encode(routes);
  try {
    console.log(JSON.stringify(routes), '->', decode(block));
  } catch (error) {
    console.log(JSON.stringify(routes), '-> cannot be read');
  }
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"/about":"page"} -> { '/about': 'page' }
{"/":{"bytes":"AAAA"}} -> Uint8Array(3) [ 0, 0, 0 ]
{"/":"page"} -> cannot be read
SEEN
