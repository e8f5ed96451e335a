#!/usr/bin/env bash
# canonicalize 4.0.0 (npm) writes the token undefined, which makes its output invalid JSON.
# Expected: The canonical form omits the members that JSON.stringify omits, such as methods and values whose toJSON()
#   returns undefined.
# Actual: Such a member is written as `"name":undefined`. A verifier that parses the output cannot check a signature
#   over it.
# Source: canonicalize() in lib/canonicalize.js skips only values that are themselves undefined. RFC 8785 is based on
#   ECMAScript's JSON.stringify.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts canonicalize@4.0.0
cat > try.mjs <<'JS'
import canonicalize from 'canonicalize';
const order = { item: 'tea', total() { return 5; } };
console.log(JSON.stringify(order));
console.log(canonicalize(order));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"item":"tea"}
{"item":"tea","total":undefined}
SEEN
