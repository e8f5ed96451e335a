#!/usr/bin/env bash
# @orama/orama 3.1.18 (npm) returns hotels in New Orleans and York for the filter { city: 'New York' }.
# Expected: A filter restricts results to documents with that value, as in the documented example { category:
#   'electronics' }.
# Actual: The filter value is tokenized, and one matching token is sufficient. A filter for "Acme Ltd" therefore also
#   matches "Other Ltd". Declaring the field as 'enum' instead of 'string' avoids the problem.
# Source: Orama's documentation ("Filters") describes string filters as "exact matching on tokens". Only
#   searchByWhereClause in dist/esm/components/index.js shows that one token is sufficient.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @orama/orama@3.1.18
cat > try.mjs <<'JS'
import { create, insert, search } from '@orama/orama';
for (const type of ['string', 'enum']) {
  const hotels = create({ schema: { name: 'string', city: type } });
  for (const city of ['New York', 'New Orleans', 'York', 'Rome']) await insert(hotels, { name: 'Grand Hotel', city });
  const { hits } = await search(hotels, { term: 'grand', where: { city: type === 'enum' ? { eq: 'New York' } : 'New York' } });
  console.log(`${type}: ${hits.map((hit) => hit.document.city).join(', ')}`);
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
string: New York, New Orleans, York
enum: New York
SEEN
