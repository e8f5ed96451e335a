#!/usr/bin/env bash
# @ag-ui/encoder 1.0.0 (npm) selects its binary format for curl and for clients that prefer text but also accept */*.
# Expected: The encoder selects the client's preferred format from the Accept header, and readable events if any format
#   is acceptable.
# Actual: The encoder checks only whether the binary format is acceptable. This is true for "*/*", which curl, fetch and
#   httpx send, even with q=0.1.
# Source: RFC 9110, section 12.5.1: q expresses preference. EventEncoder tests a single format, although the package's
#   README advertises content negotiation.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @ag-ui/encoder@1.0.0 @ag-ui/core@1.0.0
cat > try.mjs <<'JS'
import { EventEncoder } from '@ag-ui/encoder';
for (const accept of ['text/event-stream', '*/*', 'text/event-stream, */*;q=0.1']) console.log(`${accept} -> ${new EventEncoder({ accept }).getContentType()}`);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
text/event-stream -> text/event-stream
*/* -> application/vnd.ag-ui.event+proto
text/event-stream, */*;q=0.1 -> application/vnd.ag-ui.event+proto
SEEN
