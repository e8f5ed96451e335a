#!/usr/bin/env bash
# @automerge/automerge 3.5.0 (npm) stores new Float64(5) as the map {"value":5} inside a list, a nested object or
#   from().
# Expected: Int, Uint and Float64 set a number's type anywhere in the document.
# Actual: Only a direct assignment stores the number 5. Elsewhere, peers receive a map with the wrapper's shape, and no
#   error is raised. Counter works in every position.
# Source: javascript/src/numbers.ts states that the classes let users "strictly specify the number type". Only
#   import_value in proxies.ts handles them; a new list or object is written as a whole.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @automerge/automerge@3.5.0
cat > try.mjs <<'JS'
import { change, Counter, Float64, from, init, load, save } from '@automerge/automerge';
for (const Type of [Float64, Counter]) {
  const documents = {
    'draft.price = …': change(init(), (draft) => { draft.price = new Type(5); }),
    'draft.item = { price: … }': change(init(), (draft) => { draft.item = { price: new Type(5) }; }),
    'draft.prices.push(…)': change(from({ prices: [] }), (draft) => { draft.prices.push(new Type(5)); }),
    'from({ price: … })': from({ price: new Type(5) }),
  };
  for (const [name, document] of Object.entries(documents)) console.log(`${Type.name}, ${name}: ${JSON.stringify(load(save(document)))}`);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
Float64, draft.price = …: {"price":5}
Float64, draft.item = { price: … }: {"item":{"price":{"value":5}}}
Float64, draft.prices.push(…): {"prices":[{"value":5}]}
Float64, from({ price: … }): {"price":{"value":5}}
Counter, draft.price = …: {"price":5}
Counter, draft.item = { price: … }: {"item":{"price":5}}
Counter, draft.prices.push(…): {"prices":[5]}
Counter, from({ price: … }): {"price":5}
SEEN
