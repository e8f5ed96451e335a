#!/usr/bin/env bash
# @openai/codex 0.177.3 (npm) sends a subagent's task to a custom provider as encrypted_content, although the task is plain text.
# Expected: The task arrives as text, because only OpenAI's servers encrypt the argument of spawn_agent.
# Actual: With the default model, the task is only in an encrypted_content part of an agent_message item. A gateway that drops
#   encrypted parts starts the subagent without its task.
# Source: AgentMessageInputContent in codex-rs/protocol.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @openai/codex@0.177.3
cat > try.mjs <<'JS'
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { json } from 'node:stream/consumers';
import { createServer } from 'node:http';
const calls = [['spawn_agent', { task_name: 'tidy', message: 'Tidy up.' }], ['wait_agent', {}]];
const server = createServer(async (request, response) => {
  const task = (await json(request)).input.find(item => item.recipient === '/root/tidy');
  if (task) console.log(task.type, JSON.stringify(task.content.filter(part => JSON.stringify(part).includes('Tidy up.'))));
  const [name, input] = (!task && calls.shift()) || [];
  const item = name
    ? { type: 'function_call', call_id: name, namespace: 'collaboration', name, arguments: JSON.stringify(input) }
    : { type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'Done.' }] };
  const events = [{ type: 'response.output_item.done', item }, { type: 'response.completed', response: { id: 'r' } }];
  response.setHeader('content-type', 'text/event-stream').end(events.map(event => `data: ${JSON.stringify(event)}\n\n`).join(''));
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const provider = `model_providers.s={name="s",base_url="http://127.0.0.1:${server.address().port}"}`;
const settings = ['model_provider=s', provider, 'analytics.enabled=false', 'features.plugins=false'].map(setting => `--config=${setting}`);
const args = [...settings, 'exec', '--skip-git-repo-check', 'Go.'];
const env = { HOME: process.cwd(), PATH: process.env.PATH, HTTPS_PROXY: 'http://127.0.0.1:9' };
await once(spawn('node_modules/.bin/codex', args, { env, stdio: 'ignore' }), 'exit');
server.close();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
agent_message [{"type":"encrypted_content","encrypted_content":"Tidy up."}]
SEEN
