#!/usr/bin/env bash
# @lancedb/lancedb 0.37.1 (npm) deletes the rows of all users when given the filter "userId" <> 'ann'.
# Expected: Double quotes delimit a column name, as in standard SQL and in PostgreSQL, which requires them for
#   mixed-case names. Otherwise the filter is rejected.
# Actual: Double quotes create a string literal, and the string userId never equals 'ann'. Likewise, "userId" = 'ann'
#   matches no rows and raises no error. Unquoted names and backticks work.
# Source: ISO SQL, <delimited identifier>. LanceDB's documentation ("SQL identifiers and strings") requires backticks in
#   filters, but its error message lists the valid fields in double quotes.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @lancedb/lancedb@0.37.1 apache-arrow@18.1.0
cat > try.mjs <<'JS'
import { connect } from '@lancedb/lancedb';
const database = await connect('memories');
const memories = [{ vector: [1, 0], userId: 'ann' }, { vector: [0, 1], userId: 'bob' }];
for (const column of ['userId', '`userId`', '"userId"']) {
  const table = await database.createTable('memories', memories, { mode: 'overwrite' });
  const found = await table.countRows(`${column} = 'ann'`);
  await table.delete(`${column} <> 'ann'`);
  console.log(`${column}: ${found} found for Ann, ${await table.countRows()} left after deleting the others`);
}
JS
diff - <(LANCEDB_LOG=error node try.mjs) <<'SEEN' && echo 'Seen again.'
userId: 1 found for Ann, 1 left after deleting the others
`userId`: 1 found for Ann, 1 left after deleting the others
"userId": 0 found for Ann, 0 left after deleting the others
SEEN
