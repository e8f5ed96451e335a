#!/usr/bin/env bash
# Two RFC 8785 canonicalizers do not convert JavaScript values to JSON data before they serialize them.
#
# canonicalize 4.0.0 (npm) writes the token undefined, which makes its output invalid JSON.
# Expected: The canonical form omits the members that JSON.stringify omits, such as methods and values whose toJSON()
#   returns undefined.
# Actual: Such a member is written as `"name":undefined`. A verifier that parses the output cannot check a signature
#   over it.
# Source: canonicalize() in lib/canonicalize.js skips only values that are themselves undefined. RFC 8785 is based on
#   ECMAScript's JSON.stringify.
#
# json-canonicalize 3.0.1 (npm) does not sort the members of an object returned by toJSON().
# Expected: Equal documents have the same canonical form (RFC 8785) regardless of the classes they were built from, so
#   one signature is valid for both.
# Actual: The result of toJSON() is written by JSON.stringify in insertion order. A Buffer or a decimal class triggers
#   this. The package canonicalize 4.0.0 sorts these members.
# Source: canonicalize() in json-canonicalize. RFC 8785, section 3.2.3, requires the properties of every object to be
#   sorted.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts canonicalize@4.0.0 json-canonicalize@3.0.1

cat > try.mjs <<'JS'
import canonicalize from 'canonicalize';
const order = { item: 'tea', total() { return 5; } };
console.log(JSON.stringify(order));
console.log(canonicalize(order));
JS
diff - <(node try.mjs) <<'SEEN'
{"item":"tea"}
{"item":"tea","total":undefined}
SEEN

cat > try.mjs <<'JS'
import { canonicalize } from 'json-canonicalize';
const price = { toJSON: () => ({ unit: 'USDC', amount: 5 }) };
console.log(canonicalize({ price }));
console.log(canonicalize(JSON.parse(JSON.stringify({ price }))));
JS
diff - <(node try.mjs) <<'SEEN'
{"price":{"unit":"USDC","amount":5}}
{"price":{"amount":5,"unit":"USDC"}}
SEEN
echo 'Seen again.'
