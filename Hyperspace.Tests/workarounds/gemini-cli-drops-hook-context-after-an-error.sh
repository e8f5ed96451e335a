#!/usr/bin/env bash
# @google/gemini-cli 0.72.0 (npm) discards an AfterTool hook's additionalContext if the tool returned an error.
# Expected: The model receives the text after every call for which the hook ran. A hint is most useful after a failure.
# Actual: The hook runs after both calls of read_file. The model receives its text for the file that exists, and not for
#   the missing file.
# Source: docs/hooks/reference.md in the package lists "error" among AfterTool's inputs, and states that
#   additionalContext is appended to the tool result, without an exception.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @google/gemini-cli@0.72.0
mkdir .gemini project; echo text > project/present.txt
cat > hook.sh <<'SH'
cat > /dev/null; echo >> "$HOME/calls"; echo '{"hookSpecificOutput":{"hookEventName":"AfterTool","additionalContext":"HINT"}}'
SH
cat > .gemini/settings.json <<'JSON'
{"hooks":{"AfterTool":[{"hooks":[{"type":"command","command":"sh ../hook.sh"}]}]},"security":{"auth":{"selectedType":"gemini-api-key"}},
 "privacy":{"usageStatisticsEnabled":false},"general":{"enableAutoUpdate":false}}
JSON
cat > try.mjs <<'JS'
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
const files = ['present.txt', 'missing.txt'];
let step = 0;
const server = createServer(async (request, response) => {
  const { contents } = await json(request);
  if (step > 0) console.log(`${files[step - 1]}: the model ${JSON.stringify(contents.at(-1)).includes('HINT') ? 'receives' : 'does not receive'} the hint`);
  const file_path = files[step++];
  const parts = [file_path ? { functionCall: { name: 'read_file', args: { file_path } } } : { text: 'Done.' }];
  const event = { candidates: [{ content: { role: 'model', parts }, finishReason: 'STOP' }] };
  response.setHeader('content-type', 'text/event-stream').end(`data: ${JSON.stringify(event)}\n\n`);
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const env = {
  HOME: process.cwd(), PATH: process.env.PATH, HTTPS_PROXY: 'http://127.0.0.1:9', NO_PROXY: '127.0.0.1', GEMINI_CLI_TRUST_WORKSPACE: 'true',
  GEMINI_API_KEY: 'none', GOOGLE_GEMINI_BASE_URL: `http://127.0.0.1:${server.address().port}`,
};
await once(spawn(`${process.cwd()}/node_modules/.bin/gemini`, ['-m', 'gemini-2.5-flash', '-p', 'Go.'], { env, cwd: 'project', stdio: 'ignore' }), 'exit');
server.close();
console.log(`hook calls: ${readFileSync('calls').length}`);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
present.txt: the model receives the hint
missing.txt: the model does not receive the hint
hook calls: 2
SEEN
