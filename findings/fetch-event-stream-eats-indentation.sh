#!/usr/bin/env bash
# fetch-event-stream 0.1.6 (npm) strips all leading whitespace from an event's data.
# Expected: Only the first space after the colon is removed. Code that a model streams token by token depends on the
#   remaining whitespace.
# Actual: "data:     return 1" yields "return 1", so streamed Python loses its indentation.
# Source: WHATWG HTML Standard, "Interpreting an event stream": if the value starts with a space, only that character is
#   removed. parse-sse 0.1.0 follows this rule.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts fetch-event-stream@0.1.6
cat > try.mjs <<'JS'
import { events } from 'fetch-event-stream';
for await (const event of events(new Response('data: def one():\n\ndata:     return 1\n\n'))) console.log(`[${event.data}]`);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
[def one():]
[return 1]
SEEN
