#!/usr/bin/env bash
# @openai/codex 0.177.3 (npm) passes the same result to a PostToolUse hook whether a shell command succeeded or failed.
# Expected: A hook can detect a failed command, through an exit code or a separate event such as Claude Code's
#   PostToolUseFailure. The model receives the exit code.
# Actual: tool_response is only the command's output. The inputs for "exit 0" and "exit 3" differ only in the command and
#   the call ID. The exit code is in the file at transcript_path.
# Source: The post-tool-use.command.input schema in the executable has no field for a status.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @openai/codex@0.177.3
mkdir .codex
echo '{"hooks":{"PostToolUse":[{"hooks":[{"type":"command","command":"{ cat; echo; } >> inputs"}]}]}}' > .codex/hooks.json
cat > try.mjs <<'JS'
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
const codes = [0, 3];
const server = createServer(async (request, response) => {
  await once(request.resume(), 'end');
  const code = codes.shift();
  const item = code === undefined
    ? { type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'Done.' }] }
    : { type: 'function_call', call_id: `c${code}`, name: 'exec_command', arguments: JSON.stringify({ cmd: `echo text; exit ${code}` }) };
  const events = [{ type: 'response.output_item.done', item }, { type: 'response.completed', response: { id: 'r' } }];
  response.setHeader('content-type', 'text/event-stream').end(events.map(event => `data: ${JSON.stringify(event)}\n\n`).join(''));
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const provider = `model_providers.s={name="s",base_url="http://127.0.0.1:${server.address().port}"}`;
const settings = ['model=m', 'model_provider=s', provider, 'analytics.enabled=false', 'features.plugins=false'].map(setting => `--config=${setting}`);
const args = [...settings, 'exec', '--skip-git-repo-check', '--sandbox=danger-full-access', '--dangerously-bypass-hook-trust', 'Go.'];
const env = { HOME: process.cwd(), PATH: process.env.PATH, HTTPS_PROXY: 'http://127.0.0.1:9' };
await once(spawn('node_modules/.bin/codex', args, { env, stdio: 'ignore' }), 'exit');
server.close();
for (const line of readFileSync('inputs', 'utf8').trim().split(/\n+/)) {
  const { session_id, turn_id, transcript_path, cwd, model, permission_mode, ...rest } = JSON.parse(line);
  console.log(JSON.stringify(rest));
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"hook_event_name":"PostToolUse","tool_name":"Bash","tool_input":{"command":"echo text; exit 0"},"tool_response":"text\n","tool_use_id":"c0"}
{"hook_event_name":"PostToolUse","tool_name":"Bash","tool_input":{"command":"echo text; exit 3"},"tool_response":"text\n","tool_use_id":"c3"}
SEEN
