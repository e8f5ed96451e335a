#!/usr/bin/env bash
# InMemoryStore in @langchain/langgraph-checkpoint 1.2.3 (npm) finds nothing when a filter contains a list, an object or
#   a date string.
# Expected: An equality filter matches a stored list or object, as it does for strings and numbers. A range filter such
#   as { at: { $gte: '2026-02-01' } } compares strings, which orders ISO 8601 timestamps of the same format correctly.
# Actual: compareValues does not compare by type. Equality uses ===, so equal lists and objects do not match; they do in
#   langgraph-checkpoint 4.0.1 (Python, conda-forge). The four range operators convert both operands with Number(),
#   which is NaN for a date string. No error is raised. Range filters work with Date objects and numbers.
# Source: compareValues in dist/store/utils.js. SearchOperation in dist/store/base.d.ts describes filters as "exact
#   matches or comparison operators" and $gte as "Greater than or equal to", without restricting it to numbers.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/langgraph-checkpoint@1.2.3 @langchain/core@1.5.1
cat > memory.json <<'JSON'
{ "user": "ann", "topics": ["food"], "place": { "city": "Rome" } }
JSON
cat > try.py <<'PY'
import json
from langgraph.store.memory import InMemoryStore

memory = json.load(open("memory.json"))
store = InMemoryStore()
store.put(("memories",), "lunch", memory)
for key, value in json.load(open("memory.json")).items():
    print(f"Python, {key}: {len(store.search(('memories',), filter={key: value}))} found")
PY
cat > equality.mjs <<'JS'
import { readFileSync } from 'node:fs';
import { InMemoryStore } from '@langchain/langgraph-checkpoint';
const read = () => JSON.parse(readFileSync('memory.json', 'utf8'));
const store = new InMemoryStore();
await store.put(['memories'], 'lunch', read());
for (const [key, value] of Object.entries(read())) console.log(`JavaScript, ${key}: ${(await store.search(['memories'], { filter: { [key]: value } })).length} found`);
JS
cat > range.mjs <<'JS'
import { InMemoryStore } from '@langchain/langgraph-checkpoint';
const store = new InMemoryStore();
const times = { January: '2026-01-05T10:00:00Z', February: '2026-02-05T10:00:00Z' };
for (const [month, at] of Object.entries(times)) await store.put(['memories'], month, { at, milliseconds: Date.parse(at) });
const start = '2026-02-01T00:00:00Z';
for (const filter of [{ milliseconds: { $gte: Date.parse(start) } }, { at: { $gte: start } }, { at: { $lt: start } }]) {
  const found = await store.search(['memories'], { filter });
  console.log(`${JSON.stringify(filter)}: ${found.map(({ key }) => key).join(', ') || 'nothing'}`);
}
JS
if command -v micromamba > /dev/null; then
  micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 langgraph-checkpoint=4.0.1 > install.log || { cat install.log; exit 1; }
  diff - <(python/bin/python try.py) <<'SEEN'
Python, user: 1 found
Python, topics: 1 found
Python, place: 1 found
SEEN
else
  echo 'Skipped the comparison with Python: micromamba is not installed.'
fi
diff - <(node equality.mjs; node range.mjs) <<'SEEN' && echo 'Seen again.'
JavaScript, user: 1 found
JavaScript, topics: 0 found
JavaScript, place: 0 found
{"milliseconds":{"$gte":1769904000000}}: February
{"at":{"$gte":"2026-02-01T00:00:00Z"}}: nothing
{"at":{"$lt":"2026-02-01T00:00:00Z"}}: nothing
SEEN
