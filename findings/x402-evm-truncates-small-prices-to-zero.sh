#!/usr/bin/env bash
# @x402/evm 2.29.0 (npm) truncates prices below one millionth of a dollar to zero.
# Expected: A price that the token cannot represent is rejected or rounded up. Such prices occur when model output is
#   priced per token.
# Actual: Digits beyond the token's decimals are dropped, so "$0.0000009" becomes the amount 0 and the route is free.
# Source: convertToTokenAmount in @x402/core, whose comment reads "truncates toward zero, including to 0".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @x402/evm@2.29.0
cat > try.mjs <<'JS'
import { ExactEvmScheme } from '@x402/evm/exact/server';
for (const price of ['$0.000001', '$0.0000009']) console.log(price, (await new ExactEvmScheme().parsePrice(price, 'eip155:8453')).amount);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
$0.000001 1
$0.0000009 0
SEEN
