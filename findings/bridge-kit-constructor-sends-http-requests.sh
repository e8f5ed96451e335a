#!/usr/bin/env bash
# @circle-fin/bridge-kit 1.15.1 (npm) calls Circle's production and sandbox services from its constructor.
# Expected: With error reporting off and an empty list of providers, creating a kit sends no request.
# Actual: The kit always adds its default providers, and one of them requests two token lists.
# Source: The constructor of CCTPXBridgingProvider in @circle-fin/provider-cctpx.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --prefer-offline --no-audit --no-fund --ignore-scripts @circle-fin/bridge-kit@1.15.1
cat > try.mjs <<'JS'
globalThis.fetch = async url => (console.log(String(url)), new Response('', { status: 404 }));
const { BridgeKit } = await import('@circle-fin/bridge-kit');
new BridgeKit({ disableErrorReporting: true, providers: [] });
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
https://iris-api-sandbox.circle.com/v2/cctpx/tokens
https://iris-api.circle.com/v2/cctpx/tokens
SEEN
