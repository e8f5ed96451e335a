#!/usr/bin/env bash
# best-effort-json-parser 1.5.1 (npm) reads a price of 0.0000005 ETH as 5 with no currency while the JSON is incomplete.
# Expected: Complete values are parsed as JSON.parse would parse them. Only the last, unfinished value may change.
# Actual: JSON.stringify writes the number as 5e-7. The parser ends the number at the "e" and joins the remainder with
#   the next key: "e-7,\"currency\"". partial-json 0.1.7 (npm) parses both the incomplete and the complete input
#   correctly.
# Source: RFC 8259, section 6, allows an exponent. parseNumber in dist/parse.js accepts only digits, "-" and ".".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts best-effort-json-parser@1.5.1 partial-json@0.1.7
cat > try.mjs <<'JS'
import { parse as parseBestEffort } from 'best-effort-json-parser';
import { parse as parsePartial } from 'partial-json';
const whole = JSON.stringify({ price: 0.0000005, currency: 'ETH', note: 'per call' });
for (const text of [whole.slice(0, -1), whole]) {
  console.log(text);
  console.log('  partial-json:           ', JSON.stringify(parsePartial(text)));
  console.log('  best-effort-json-parser:', JSON.stringify(parseBestEffort(text)));
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"price":5e-7,"currency":"ETH","note":"per call"
  partial-json:            {"price":5e-7,"currency":"ETH","note":"per call"}
  best-effort-json-parser: {"price":5,"e-7,\"currency\"":"ETH","note":"per call"}
{"price":5e-7,"currency":"ETH","note":"per call"}
  partial-json:            {"price":5e-7,"currency":"ETH","note":"per call"}
  best-effort-json-parser: {"price":5e-7,"currency":"ETH","note":"per call"}
SEEN
