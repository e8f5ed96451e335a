#!/usr/bin/env bash
# x402 1.2.0 (npm) requests 8199999.999999999 atomic units for a route priced at "$8.20".
# Expected: A price in cents is converted to an integer number of atomic units, as `maxAmountRequired` requires.
# Actual: The price is multiplied by 10^6 as a double and converted to a string. Most prices convert exactly; some, such
#   as $8.20, do not.
# Source: processPriceToAtomicAmount in x402/shared. The x402 v1 specification defines maxAmountRequired as a uint256
#   encoded as a string.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts x402@1.2.0
cat > try.mjs <<'JS'
import { processPriceToAtomicAmount } from 'x402/shared';
for (const price of ['$8.10', '$8.20']) console.log(price, processPriceToAtomicAmount(price, 'base').maxAmountRequired);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
$8.10 8100000
$8.20 8199999.999999999
SEEN
