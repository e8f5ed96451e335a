#!/usr/bin/env bash
# structured-headers 2.1.0 (npm) serializes 0.9999 as "1.", which is not a valid structured field and which its own
#   parser rejects.
# Expected: A decimal is rounded to three fractional digits and remains a decimal: 1.0.
# Actual: All trailing zeros are removed, including the only digit after the decimal point. This affects values such as
#   a quality of 0.9999 or a price of 2.0001.
# Source: serializeDecimal in src/serializer.ts. RFC 9651, section 4.1.5, step 8: a zero fraction is written as "0".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts structured-headers@2.1.0
cat > try.mjs <<'JS'
import { parseDictionary, serializeDictionary } from 'structured-headers';
for (const price of [1.25, 0.9999, 2.0001]) {
  const text = serializeDictionary({ price });
  let read;
  try { read = parseDictionary(text).get('price')[0]; } catch (error) { read = error.message; }
  console.log(`${price} → ${text} → ${read}`);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
1.25 → price=1.25 → 1.25
0.9999 → price=1. → Parse error: Decimal cannot end on a period at offset 8
2.0001 → price=2. → Parse error: Decimal cannot end on a period at offset 8
SEEN
