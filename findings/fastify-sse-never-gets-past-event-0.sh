#!/usr/bin/env bash
# @fastify/sse 0.6.0 (npm) omits the event id 0, so a client that disconnects after that event receives it again on
#   every reconnect.
# Expected: { id: i, data } with i starting at 0, as in the package's README, produces the ids 0, 1, 2 and so on.
# Actual: The id 0 is omitted. The client has no Last-Event-ID to send, so the server restarts from the beginning. Ids
#   that start at 1 and the string "0" work. retry: 0 is also omitted.
# Source: formatSSEMessage in index.js tests `if (message.id)`. HTML Standard, "Server-sent events": any string without
#   NULL is a valid id.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @fastify/sse@0.6.0 fastify@5.12.10 eventsource-parser@3.1.1
cat > try.mjs <<'JS'
import sse from '@fastify/sse';
import { createParser } from 'eventsource-parser';
import Fastify from 'fastify';
for (const first of [1, 0]) {
  const server = Fastify();
  await server.register(sse);
  server.get('/events', { sse: true }, async (request, reply) => {
    const last = reply.sse.lastEventId;
    const id = last === null ? first : Number(last) + 1;
    await reply.sse.send({ id, data: `event ${id}` }); // Here the connection is lost.
  });
  const got = [];
  let lastEventId = '';
  for (let connection = 0; connection < 3; connection++) {
    const headers = { accept: 'text/event-stream', ...(lastEventId && { 'last-event-id': lastEventId }) };
    const { payload } = await server.inject({ url: '/events', headers });
    createParser({ onEvent: ({ id, data }) => { lastEventId = id ?? lastEventId; got.push(JSON.parse(data)); } }).feed(payload);
  }
  console.log(`Counted from ${first}: ${got.join(', ')}`);
  await server.close();
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
Counted from 1: event 1, event 2, event 3
Counted from 0: event 0, event 0, event 0
SEEN
