#!/usr/bin/env bash
# parse-sse 0.1.0 (npm) splits one event into two when a chunk boundary falls between CR and LF.
# Expected: Chunk boundaries do not affect parsing.
# Actual: A CR at the end of a chunk ends the line. The LF at the start of the next chunk counts as an empty line, which
#   ends the event.
# Source: ServerSentEventTransformStream in index.js splits each chunk independently. The WHATWG HTML Standard treats
#   CRLF as a single line ending.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts parse-sse@0.1.0
cat > try.mjs <<'JS'
import { parseServerSentEvents } from 'parse-sse';
const cut = {
  'after the line end': ['data: {"a":\r\n', 'data: 1}\r\n\r\n'],
  'inside the line end': ['data: {"a":\r', '\ndata: 1}\r\n\r\n'],
};
for (const [where, packets] of Object.entries(cut)) {
  const body = ReadableStream.from(packets.map(packet => new TextEncoder().encode(packet)));
  const data = [];
  for await (const event of parseServerSentEvents(new Response(body, { headers: { 'content-type': 'text/event-stream' } }))) data.push(event.data);
  console.log(where, JSON.stringify(data));
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
after the line end ["{\"a\":\n1}"]
inside the line end ["{\"a\":","1}"]
SEEN
